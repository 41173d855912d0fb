// The login form. The node serves it in place of any page, so a reload leads to that page.
import { api } from "./api.js";
import { byId } from "./dom.js";

byId("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  try {
    await api("POST", "/login", { json: { token: byId("token").value.trim() } });
    if (location.pathname === "/login") location.replace("/");
    else location.reload();
  } catch (error) {
    byId("error").textContent = error.message;
    byId("error").hidden = false;
  }
});
