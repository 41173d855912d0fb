/// An error response of S3.
package struct S3Error: Error, Hashable, Sendable {
    package enum Code: String, Sendable {
        case accessDenied, authorizationHeaderMalformed, authorizationQueryParametersError, badDigest, bucketNotEmpty
        case conditionalRequestConflict, entityTooLarge, entityTooSmall, incompleteBody, insufficientStorage, internalError
        case invalidAccessKeyId, invalidArgument, invalidBucketName, invalidDigest, invalidPart, invalidPartOrder, invalidRange
        case invalidRequest, invalidURI, keyTooLongError, malformedXML, maxMessageLengthExceeded, metadataTooLarge, methodNotAllowed
        case missingContentLength, noSuchBucket, noSuchKey, noSuchUpload, notImplemented, preconditionFailed, quotaExceeded
        case requestHeaderSectionTooLarge, requestTimeTooSkewed, serviceUnavailable, signatureDoesNotMatch, slowDown
        case xAmzContentSHA256Mismatch, accessForbidden, badRequest, invalidPartNumber, invalidTag
        case noSuchBucketPolicy, noSuchConfiguration, noSuchCORSConfiguration, noSuchLifecycleConfiguration, noSuchTagSet
        case noSuchPublicAccessBlockConfiguration, noSuchWebsiteConfiguration, objectLockConfigurationNotFoundError
        case ownershipControlsNotFoundError, replicationConfigurationNotFoundError, serverSideEncryptionConfigurationNotFoundError

        package var name: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }

        package var status: Int {
            switch self {
            case .accessDenied, .accessForbidden, .invalidAccessKeyId, .quotaExceeded, .requestTimeTooSkewed, .signatureDoesNotMatch: 403
            case _ where rawValue.hasPrefix("noSuch") || rawValue.hasSuffix("NotFoundError"): 404
            case .methodNotAllowed: 405
            case .bucketNotEmpty, .conditionalRequestConflict: 409
            case .missingContentLength: 411
            case .preconditionFailed: 412
            case .invalidRange, .invalidPartNumber: 416
            case .internalError: 500
            case .notImplemented: 501
            case .serviceUnavailable, .slowDown: 503
            case .insufficientStorage: 507
            default: 400
            }
        }
    }

    package let code: Code
    package let message: String
    /// Further elements of the error document.
    package let details: [XML]
    /// For the gateway's own decisions. It is not sent.
    package let reason: Reason?
    package enum Reason: Sendable { case behindLink }

    package init(_ code: Code, _ message: String, details: [XML] = [], reason: Reason? = nil) {
        (self.details, self.reason) = (details, reason)
        self.code = code
        self.message = message
    }
}
