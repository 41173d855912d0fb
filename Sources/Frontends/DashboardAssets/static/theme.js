// Applies the stored theme before the first paint, so this is a blocking script and not a module.
try {
  const theme = localStorage.getItem("theme");
  if (theme) document.documentElement.dataset.theme = theme;
} catch {
  // Storage is disabled: the system's theme applies.
}
