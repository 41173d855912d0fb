// Applies the chosen theme before the first paint, so this is a blocking script and not a module.
// It is kept in a cookie, which the nodes of a local cluster share.
const theme = document.cookie.match(/\batoll-theme=(light|dark)/)?.[1];
if (theme) document.documentElement.dataset.theme = theme;
