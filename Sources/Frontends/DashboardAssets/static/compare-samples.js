// What the probe's rounds say: outcomes over time, availability, and the sentences above the charts.
import { ROUND_MS } from "./compare-probe.js";

export const OPERATIONS = ["read", "write"];

/** A comparison needs this many consecutive successes. */
const LEAST_ROUNDS = 3;

const LIST = new Intl.ListFormat("en-US");
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** The `state` is "ok", "failed", or "down" if no node of the region responded, which says nothing about the file system. */
export function outcome(round, region, operation) {
  const sample = round.samples.find((each) => each.region === region);
  if (sample?.node == null) return { state: "down" };
  const { ms, error } = sample[operation];
  return error == null ? { state: "ok", ms } : { state: "failed", error };
}

/** A round lasts as long as its slowest request. A quick success says nothing about the rest of that time. */
function validUntil(round, classify) {
  const { ms } = classify(round);
  return ms == null ? Infinity : round.start + Math.max(ms, 1.2 * ROUND_MS);
}

/** Merges consecutive rounds for which `classify` returns the same `state`. Time in which the probe did not run stays a gap. */
export function spans(rounds, classify) {
  const merged = [];
  for (const round of rounds) {
    const result = classify(round);
    const last = merged.at(-1);
    const follows = last && round.start - last.end < 2 * ROUND_MS;
    if (follows && last.state === result.state) {
      last.rounds.push(round);
    } else {
      if (follows) last.end = Math.min(round.start, validUntil(last.rounds.at(-1), classify));
      merged.push({ ...result, start: round.start, rounds: [round] });
    }
    merged.at(-1).end = round.end;
  }
  return merged;
}

/** A percentage of time, not of requests: a timeout takes several times as long as a success, so counting would hide outages. */
export function availability(strip, since) {
  const time = (state) =>
    strip.filter((span) => span.state === state).reduce((sum, span) => sum + Math.max(0, span.end - Math.max(span.start, since)), 0);
  const measured = time("ok") + time("failed");
  return measured > 0 ? `${Math.floor(100 * (time("ok") / measured))}%` : "–";
}

/** Whether the operation failed in every region that responded. */
export function isOutage(round, operation) {
  const up = round.samples.filter((sample) => sample.node != null);
  return up.length > 0 && up.every((sample) => sample[operation].error != null);
}

/** Whether the round after `latest` takes clearly longer than that one did. A hung request reports no failure until its timeout. */
export function isOverdue(latest, now) {
  const nextStart = Math.max(latest.end, latest.start + ROUND_MS);
  return now - nextStart > latest.end - latest.start + ROUND_MS;
}

/** The tone, headline and detail that describe a round. `leaderId` is the node that leads the volume, if that is known. */
export function verdict(kind, round, cluster, leaderId) {
  const primary = cluster.regions[0].name;
  const leader = cluster.nodes.find((node) => node.id === leaderId)?.region;
  const total = round.samples.length;
  const regions = (test) => round.samples.filter(test).map((sample) => sample.region);
  const succeeding = (operation) => regions(({ region }) => outcome(round, region, operation).state === "ok").length;
  const where = (count) => (count < total ? `${count} of ${total} regions` : total === 1 ? primary : `all ${total} regions`);
  const [reads, writes] = OPERATIONS.map(succeeding);
  const down = regions((sample) => sample.node == null);
  const failing = regions((sample) => sample.node != null && (sample.read.error ?? sample.write.error) != null);

  if (reads + writes === 0) {
    // An unreachable region may still serve its own clients, unless it is known to be killed.
    const isKilled = (region) => cluster.faults?.some((fault) => fault.kind === "kill" && fault.regions.includes(region));
    const scope = down.every(isKilled) ? "every region" : "every reachable region";
    const cause = kind === "nfs" && down.includes(primary) && `its primary, ${primary}, is ${isKilled(primary) ? "down" : "unreachable"}`;
    return { tone: "bad", headline: "Unavailable", detail: ` in ${scope}${cause ? `: ${cause}` : ""}` };
  }
  const tone = failing.length > 0 ? "warn" : "good";
  const role = kind === "nfs" ? `; primary: ${primary}` : leader && !down.includes(leader) ? `; leader: ${leader}` : "";
  const both = total - down.length - failing.length;
  if (reads === both && writes === both) return { tone, headline: "Reads and writes succeed", detail: ` in ${where(reads)}${role}` };
  const [first, second, count, others] = reads >= writes ? ["Reads", "writes", reads, writes] : ["Writes", "reads", writes, reads];
  return { tone, headline: `${first} succeed`, detail: ` in ${where(count)}, ${second} ${others ? `in ${others}` : "fail"}${role}` };
}

/** The latencies in ms, oldest first, since the last failure or gap. Empty if the last round did not succeed. */
function recentLatencies(rounds, region, operation) {
  const result = (round) => outcome(round, region, operation);
  const last = spans(rounds, result).at(-1);
  return last?.state === "ok" ? last.rounds.map((round) => result(round).ms) : [];
}

/** Says where each kind is clearly faster now. It compares an operation only in regions where it succeeds on both kinds. */
export function comparison(volumeRounds, nfsRounds, regions) {
  function winner(region, operation) {
    const sides = [volumeRounds, nfsRounds].map((rounds) => recentLatencies(rounds, region, operation));
    if (sides.some((times) => times.length < LEAST_ROUNDS)) return null;
    const [volume, nfs] = sides.map(median);
    if (Math.abs(volume - nfs) < Math.max(5, Math.max(volume, nfs) / 3)) return null;
    // The medians lag behind the latest values, which are printed right below the sentence.
    if (Math.sign(sides[0].at(-1) - sides[1].at(-1)) !== Math.sign(volume - nfs)) return null;
    return volume < nfs ? "The volume" : "NFS";
  }
  const sentences = ["The volume", "NFS"].map((name) => {
    const wins = OPERATIONS.map((operation) => {
      const won = regions.filter((region) => winner(region, operation) === name);
      const where = won.length > 2 ? `${won.length} regions` : LIST.format(won);
      return won.length > 0 && `${operation}s faster in ${where}`;
    }).filter(Boolean);
    return wins.length > 0 && `${name} ${wins.join(", and ")}.`;
  });
  return sentences.filter(Boolean).join(" ");
}
