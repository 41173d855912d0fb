// The header of every page, and the banner for an unreachable node or a lost majority.
import { api } from "./api.js";
import { byId, el, update } from "./dom.js";
import { toast } from "./feedback.js";
import { onCluster, onConnection, originOf } from "./live.js";

let cluster;

function showBanner(...children) {
  update(byId("banner"), ...children);
  byId("banner").hidden = children.length === 0;
}

function showUnreachable() {
  const others = cluster?.nodes.filter((node) => node.id !== cluster.node && node.reachable && originOf(node)).slice(0, 3) ?? [];
  const links = others.map((node) => el("a", { href: originOf(node) + location.pathname + location.search }, node.name));
  showBanner(
    el("strong", {}, "The node that serves this page is unreachable."),
    " What you see may be out of date. Retrying…",
    links.length > 0 && el("p", {}, "Continue on ", links.flatMap((link) => [", ", link]).slice(1)),
  );
}

onConnection((isConnected) => {
  byId("connection").className = `badge ${isConnected ? "good" : "bad"}`;
  update(byId("connection"), isConnected ? "Live" : "Offline");
  if (!isConnected) showUnreachable();
});

onCluster((status) => {
  cluster = status;
  if (cluster.catalog.health !== "unavailable") return showBanner();
  showBanner(
    el("strong", {}, "This node cannot reach a majority of the cluster."),
    " Lists may be out of date, and nothing can be created or deleted.",
  );
});

byId("theme").addEventListener("click", () => {
  const root = document.documentElement.dataset;
  const isDark = root.theme ? root.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.theme = isDark ? "light" : "dark";
  document.cookie = `atoll-theme=${root.theme}; Path=/; Max-Age=31536000; SameSite=Lax`;
});

byId("log-out").addEventListener("click", async () => {
  try {
    await api("DELETE", "/login");
    location.assign("/");
  } catch (error) {
    toast(`Cannot log out. ${error.message}`, "bad");
  }
});
