// The name, health and tiles of the file system, and the notice while it has no leader.
import { badge, byId, el, update } from "./dom.js";
import { healthBadge, kindBadge, labelOf } from "./filesystems.js";
import { formatBytes, formatCount } from "./format.js";
import { isDown, isVolume, known, localVersion, nodeName } from "./fs-client.js";
import { placeLink } from "./fs-place.js";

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
    version != null && placeLink({ tab: "files", version }, {}, `Browse the last local version (v${version}) read-only`),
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
    usage && healthBadge(usage.health),
    filesystem.owner && badge("Ephemeral"),
    !known.mayWrite && badge("Read-only"),
  );
  update(byId("outage"), isDown() && outageNotice());

  tile("size", formatBytes(usage?.bytes));
  tile("file-count", formatCount(usage?.files));
  const regions = filesystem.location.split(", ").flatMap((region) => [", ", el("span", { class: "nowrap" }, region)]);
  if (isVolume()) tile("location", formatCount(regions.length / 2, "region"), regions.slice(1));
  else tile("location", filesystem.location, "Primary region");
  // "POLICY: 2 of 3 voters (REGIONS)". A network file system has no policy.
  const [, policy, quorum] = filesystem.durability.match(/^(?:(.+?): )?(.*?)(?: \(.*)?$/s);
  if (policy) tile("durability", policy[0].toUpperCase() + policy.slice(1), quorum);
  else tile("durability", quorum);
  byId("durability").title = filesystem.durability;
  const leader = usage?.leader == null ? "None" : nodeName(usage.leader);
  tile("leader", usage ? leader : "–", isVolume() && usage?.version != null && `Version ${usage.version}`);
}
