package import NodeAPI

extension LiveNode: GarbageCollecting {
    package func startCollection() -> CollectionStatus { data.collector.start(data, log: log, snapshots: snapshots) }
    package func collectionStatus() -> CollectionStatus { data.collector.status }
}
