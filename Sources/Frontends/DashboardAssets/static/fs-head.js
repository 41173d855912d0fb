// The name, health and tiles of the file system, and the notices while this node cannot serve it.
import { badge, byId, el, update } from "./dom.js";
import { toast } from "./feedback.js";
import { healthBadge, kindBadge, labelOf } from "./filesystems.js";
import { formatBytes, formatCount } from "./format.js";
import { allowedRegions, isDown, isOutside, isVolume, known, localVersion, nodeName, ownRegion } from "./fs-client.js";
import { placeLink } from "./fs-place.js";
import { moveTo, originOf } from "./live.js";

const tile = (id, value, detail) => update(byId(id), value, detail && el("small", {}, detail));

function outageNotice() {
  const { filesystem, usage } = known;
  const isLost = usage.health === "unavailable";
  const notice = (title, ...text) => el("p", { class: `notice ${isLost ? "bad" : "warn"}` }, el("strong", {}, title), " ", text);
  if (usage.outage?.state === "lost") {
    const title = el("strong", {}, `This file system is ${usage.outage.condition}.`);
    return el("p", { class: "notice bad" }, title, ` You can ${usage.outage.advice.replaceAll("`", "")}.`);
  }
  if (!isVolume()) {
    if (!isLost) return notice("This network file system has no leader.", "Reads and writes wait for an election.");
    return notice(
      `The primary region, ${filesystem.region}, is unavailable.`,
      "This node cannot reach a majority of the voters. Files and locks are unavailable until it can.",
    );
  }
  const version = localVersion();
  return notice(
    isLost ? "This node cannot reach a majority of the volume's voters." : "This volume has no leader.",
    "Commits and reads of the newest version wait for a leader. ",
    version != null && !isOutside() && placeLink({ tab: "files", version }, {}, `Browse the last local version (v${version}) read-only`),
  );
}

function contentNotice() {
  const content = known.usage?.content;
  if (!content?.unreachable_chunks) return null;
  const advice = content.advice.replaceAll("`", "");
  const title = el("strong", {}, `This file system has ${content.condition}.`);
  return el("p", { class: "notice bad" }, title, ` ${advice[0].toUpperCase()}${advice.slice(1)}.`);
}

function outsideNotice() {
  const allowed = allowedRegions();
  const node = known.cluster.nodes.find((each) => allowed.includes(each.region) && each.reachable && originOf(each));
  const move = () => moveTo(node).catch((error) => toast(error.message, "bad"));
  return el(
    "p",
    { class: "notice warn" },
    el("strong", {}, `This volume is restricted to ${allowed.join(", ")}.`),
    ` This node is in ${ownRegion()}, so it cannot show files or history.`,
    node && el("button", { type: "button", "data-id": node.id, onclick: move }, `Open in ${node.region}`),
  );
}

export function drawHead() {
  const { filesystem, usage } = known;
  document.title = `${labelOf(filesystem)} · Atoll`;
  update(byId("environment"), filesystem.environment);
  update(byId("name"), labelOf(filesystem));
  update(
    byId("badges"),
    kindBadge(filesystem.kind),
    usage && healthBadge(usage.health, usage.content),
    filesystem.owner && badge("Ephemeral"),
    !known.mayWrite && badge("Read-only"),
  );
  update(byId("outage"), isDown() ? outageNotice() : contentNotice());
  update(byId("outside"), isOutside() && outsideNotice());

  tile("size", formatBytes(usage?.bytes));
  tile("file-count", formatCount(usage?.files));
  // A line may break before "(on demand)", but not within a name.
  const label = ([name, note]) => el("span", {}, el("span", { class: "nowrap" }, name), note);
  const regions = filesystem.location.split(", ").flatMap((region) => [", ", label(region.split(/(?= \()/))]);
  const cached = filesystem.location.split(", ").filter((region) => region.endsWith("(on demand)")).length;
  const stored = formatCount(regions.length / 2 - cached, "region");
  if (isVolume()) tile("location", cached ? `${stored} + ${cached} on demand` : stored, regions.slice(1));
  else tile("location", filesystem.location, "Primary region");
  // "POLICY: 2 of 3 voters (REGIONS)". A network file system has no policy.
  const [, policy, quorum] = filesystem.durability.match(/^(?:(.+?): )?(.*?)(?: \(.*)?$/s);
  if (usage?.content?.state === "single_copy") tile("durability", "Single copy", `On ${usage.content.sole_holders.join(", ")}`);
  else if (policy) tile("durability", policy[0].toUpperCase() + policy.slice(1), quorum);
  else tile("durability", quorum);
  byId("durability").title = filesystem.durability;
  const leader = usage?.leader == null ? "None" : nodeName(usage.leader);
  tile("leader", usage ? leader : "–", isVolume() && usage?.version != null && `Version ${usage.version}`);
}
