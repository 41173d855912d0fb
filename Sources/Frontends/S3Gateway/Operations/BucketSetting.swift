import S3Protocol

/// The settings of a bucket, by their query parameter. None can be changed, so each reads as on an S3 bucket where it was never set.
enum BucketSetting: String {
    case abac, accelerate, acl, analytics, cors, encryption, inventory, lifecycle, location, logging, metrics, notification
    case ownershipControls, policy, policyStatus, publicAccessBlock, replication, requestPayment, tagging, versioning, website
    case intelligentTiering = "intelligent-tiering"
    case objectLock = "object-lock"

    /// The canned ACL `private`, which every bucket and object has.
    static var privateACL: XML {
        var grantee = XML("Grantee", Buckets.owner)
        grantee.attributes = #" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser""#
        let grant = XML("Grant", [grantee, XML("Permission", text: "FULL_CONTROL")])
        return XML("AccessControlPolicy", [XML("Owner", Buckets.owner), XML("AccessControlList", [grant])])
    }

    func document(for request: S3Request, cors: CORSPolicy) throws -> XML {
        func unset(_ code: S3Error.Code) -> S3Error {
            S3Error(code, "The bucket has no \(rawValue) configuration.", details: [XML("BucketName", text: request.bucket)])
        }
        func emptyList(_ name: String) throws -> XML {
            guard request.query("id") == nil else { throw unset(.noSuchConfiguration) }
            return XML(name, [XML("IsTruncated", text: false)])
        }
        switch self {
        case .abac: return XML("AbacStatus", [XML("Status", text: "Disabled")])
        case .accelerate: return XML("AccelerateConfiguration", [])
        case .acl: return Self.privateACL
        case .cors: return try cors.document()
        case .location: return XML("LocationConstraint", [])
        case .logging: return XML("BucketLoggingStatus", [])
        case .notification: return XML("NotificationConfiguration", [])
        case .requestPayment: return XML("RequestPaymentConfiguration", [XML("Payer", text: "BucketOwner")])
        case .versioning: return XML("VersioningConfiguration", [])
        case .analytics: return try emptyList("ListBucketAnalyticsConfigurationResult")
        case .intelligentTiering: return try emptyList("ListBucketIntelligentTieringConfigurationsOutput")
        case .inventory: return try emptyList("ListInventoryConfigurationsResult")
        case .metrics: return try emptyList("ListMetricsConfigurationsResult")
        case .encryption: throw unset(.serverSideEncryptionConfigurationNotFoundError)
        case .lifecycle: throw unset(.noSuchLifecycleConfiguration)
        case .objectLock: throw unset(.objectLockConfigurationNotFoundError)
        case .ownershipControls: throw unset(.ownershipControlsNotFoundError)
        case .policy, .policyStatus: throw unset(.noSuchBucketPolicy)
        case .publicAccessBlock: throw unset(.noSuchPublicAccessBlockConfiguration)
        case .replication: throw unset(.replicationConfigurationNotFoundError)
        case .tagging: throw unset(.noSuchTagSet)
        case .website: throw unset(.noSuchWebsiteConfiguration)
        }
    }
}
