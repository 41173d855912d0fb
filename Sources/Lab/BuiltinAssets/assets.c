// List every YAML file of simulations/ here. A test compares the list with the folders.
#include "BuiltinAssets.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const atoll_builtin assets[] = {
    // In the order in which a comparison runs them.
    {"workloads", "dataset", (const unsigned char[]){
#embed "../../../simulations/workloads/dataset.yaml"
    , 0}},
    {"workloads", "small-files", (const unsigned char[]){
#embed "../../../simulations/workloads/small-files.yaml"
    , 0}},
    {"workloads", "shared-cache", (const unsigned char[]){
#embed "../../../simulations/workloads/shared-cache.yaml"
    , 0}},
    {"workloads", "podcast", (const unsigned char[]){
#embed "../../../simulations/workloads/podcast.yaml"
    , 0}},
    {"workloads", "checkpoint", (const unsigned char[]){
#embed "../../../simulations/workloads/checkpoint.yaml"
    , 0}},
    {"workloads", "revision", (const unsigned char[]){
#embed "../../../simulations/workloads/revision.yaml"
    , 0}},
    {"workloads", "lock-contention", (const unsigned char[]){
#embed "../../../simulations/workloads/lock-contention.yaml"
    , 0}},

    {"regions", "aws", (const unsigned char[]){
#embed "../../../simulations/regions/aws.yaml"
    , 0}},
    {"regions", "azure", (const unsigned char[]){
#embed "../../../simulations/regions/azure.yaml"
    , 0}},
    {"regions", "gcp", (const unsigned char[]){
#embed "../../../simulations/regions/gcp.yaml"
    , 0}},
    {"regions", "toy", (const unsigned char[]){
#embed "../../../simulations/regions/toy.yaml"
    , 0}},

    {"scenarios", "bit-rot", (const unsigned char[]){
#embed "../../../simulations/scenarios/bit-rot.yaml"
    , 0}},
    {"scenarios", "clock-jumps", (const unsigned char[]){
#embed "../../../simulations/scenarios/clock-jumps.yaml"
    , 0}},
    {"scenarios", "clone-corruption", (const unsigned char[]){
#embed "../../../simulations/scenarios/clone-corruption.yaml"
    , 0}},
    {"scenarios", "clones", (const unsigned char[]){
#embed "../../../simulations/scenarios/clones.yaml"
    , 0}},
    {"scenarios", "collection", (const unsigned char[]){
#embed "../../../simulations/scenarios/collection.yaml"
    , 0}},
    {"scenarios", "committers-200", (const unsigned char[]){
#embed "../../../simulations/scenarios/committers-200.yaml"
    , 0}},
    {"scenarios", "core-goes-on", (const unsigned char[]){
#embed "../../../simulations/scenarios/core-goes-on.yaml"
    , 0}},
    {"scenarios", "cut-link", (const unsigned char[]){
#embed "../../../simulations/scenarios/cut-link.yaml"
    , 0}},
    {"scenarios", "flapping-link", (const unsigned char[]){
#embed "../../../simulations/scenarios/flapping-link.yaml"
    , 0}},
    {"scenarios", "full-disks", (const unsigned char[]){
#embed "../../../simulations/scenarios/full-disks.yaml"
    , 0}},
    {"scenarios", "gossip-100", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-100.yaml"
    , 0}},
    {"scenarios", "gossip-1000", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-1000.yaml"
    , 0}},
    {"scenarios", "gossip-15", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-15.yaml"
    , 0}},
    {"scenarios", "gossip-deaths-100", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-deaths-100.yaml"
    , 0}},
    {"scenarios", "gossip-lan-100", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-lan-100.yaml"
    , 0}},
    {"scenarios", "gossip-lan-1000", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-lan-1000.yaml"
    , 0}},
    {"scenarios", "gossip-lan-15", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-lan-15.yaml"
    , 0}},
    {"scenarios", "gossip-starved-100", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-starved-100.yaml"
    , 0}},
    {"scenarios", "gossip-starved-1000", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-starved-1000.yaml"
    , 0}},
    {"scenarios", "gossip-starved-15", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-starved-15.yaml"
    , 0}},
    {"scenarios", "gossip-starved-lan-100", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-starved-lan-100.yaml"
    , 0}},
    {"scenarios", "gossip-starved-lan-1000", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-starved-lan-1000.yaml"
    , 0}},
    {"scenarios", "gossip-starved-lan-15", (const unsigned char[]){
#embed "../../../simulations/scenarios/gossip-starved-lan-15.yaml"
    , 0}},
    {"scenarios", "home-region-cut-off", (const unsigned char[]){
#embed "../../../simulations/scenarios/home-region-cut-off.yaml"
    , 0}},
    {"scenarios", "home-region-lost", (const unsigned char[]){
#embed "../../../simulations/scenarios/home-region-lost.yaml"
    , 0}},
    {"scenarios", "idle-5x3", (const unsigned char[]){
#embed "../../../simulations/scenarios/idle-5x3.yaml"
    , 0}},
    {"scenarios", "idle-volumes", (const unsigned char[]){
#embed "../../../simulations/scenarios/idle-volumes.yaml"
    , 0}},
    {"scenarios", "idle-volumes-10000", (const unsigned char[]){
#embed "../../../simulations/scenarios/idle-volumes-10000.yaml"
    , 0}},
    {"scenarios", "join-and-leave", (const unsigned char[]){
#embed "../../../simulations/scenarios/join-and-leave.yaml"
    , 0}},
    {"scenarios", "large-trees", (const unsigned char[]){
#embed "../../../simulations/scenarios/large-trees.yaml"
    , 0}},
    {"scenarios", "late-requests", (const unsigned char[]){
#embed "../../../simulations/scenarios/late-requests.yaml"
    , 0}},
    {"scenarios", "leader-deaf", (const unsigned char[]){
#embed "../../../simulations/scenarios/leader-deaf.yaml"
    , 0}},
    {"scenarios", "leader-lost", (const unsigned char[]){
#embed "../../../simulations/scenarios/leader-lost.yaml"
    , 0}},
    {"scenarios", "leader-unheard", (const unsigned char[]){
#embed "../../../simulations/scenarios/leader-unheard.yaml"
    , 0}},
    {"scenarios", "leaderless-listing", (const unsigned char[]){
#embed "../../../simulations/scenarios/leaderless-listing.yaml"
    , 0}},
    {"scenarios", "lease-drift", (const unsigned char[]){
#embed "../../../simulations/scenarios/lease-drift.yaml"
    , 0}},
    {"scenarios", "log-rot", (const unsigned char[]){
#embed "../../../simulations/scenarios/log-rot.yaml"
    , 0}},
    {"scenarios", "mount-failover", (const unsigned char[]){
#embed "../../../simulations/scenarios/mount-failover.yaml"
    , 0}},
    {"scenarios", "nfs-clients", (const unsigned char[]){
#embed "../../../simulations/scenarios/nfs-clients.yaml"
    , 0}},
    {"scenarios", "poisoned-upgrade", (const unsigned char[]){
#embed "../../../simulations/scenarios/poisoned-upgrade.yaml"
    , 0}},
    {"scenarios", "power-failures", (const unsigned char[]){
#embed "../../../simulations/scenarios/power-failures.yaml"
    , 0}},
    {"scenarios", "replica-moves", (const unsigned char[]){
#embed "../../../simulations/scenarios/replica-moves.yaml"
    , 0}},
    {"scenarios", "roaming-writer", (const unsigned char[]){
#embed "../../../simulations/scenarios/roaming-writer.yaml"
    , 0}},
    {"scenarios", "rolling-partitions", (const unsigned char[]){
#embed "../../../simulations/scenarios/rolling-partitions.yaml"
    , 0}},
    {"scenarios", "rolling-upgrade", (const unsigned char[]){
#embed "../../../simulations/scenarios/rolling-upgrade.yaml"
    , 0}},
    {"scenarios", "shared-names", (const unsigned char[]){
#embed "../../../simulations/scenarios/shared-names.yaml"
    , 0}},
    {"scenarios", "slow-disk", (const unsigned char[]){
#embed "../../../simulations/scenarios/slow-disk.yaml"
    , 0}},
    {"scenarios", "slow-node", (const unsigned char[]){
#embed "../../../simulations/scenarios/slow-node.yaml"
    , 0}},
    {"scenarios", "slow-survivors", (const unsigned char[]){
#embed "../../../simulations/scenarios/slow-survivors.yaml"
    , 0}},
    {"scenarios", "stalled-disk", (const unsigned char[]){
#embed "../../../simulations/scenarios/stalled-disk.yaml"
    , 0}},
    {"scenarios", "steady-12", (const unsigned char[]){
#embed "../../../simulations/scenarios/steady-12.yaml"
    , 0}},
    {"scenarios", "steady-3", (const unsigned char[]){
#embed "../../../simulations/scenarios/steady-3.yaml"
    , 0}},
    {"scenarios", "steady-5", (const unsigned char[]){
#embed "../../../simulations/scenarios/steady-5.yaml"
    , 0}},
    {"scenarios", "surplus-copies", (const unsigned char[]){
#embed "../../../simulations/scenarios/surplus-copies.yaml"
    , 0}},
    {"scenarios", "swarm-toy", (const unsigned char[]){
#embed "../../../simulations/scenarios/swarm-toy.yaml"
    , 0}},
    {"scenarios", "vouching", (const unsigned char[]){
#embed "../../../simulations/scenarios/vouching.yaml"
    , 0}},
    {"scenarios", "wire-mismatch", (const unsigned char[]){
#embed "../../../simulations/scenarios/wire-mismatch.yaml"
    , 0}},
};

const atoll_builtin *atoll_builtin_asset(size_t index) {
    return index < sizeof assets / sizeof assets[0] ? &assets[index] : NULL;
}
