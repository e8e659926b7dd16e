import Testing

@testable import MocraConnectors

@Suite struct AWSEndpointTests {
    /// The domains are those of botocore's partitions.json.
    @Test(arguments: [
        ("eu-west-1", "amazonaws.com"), ("us-gov-west-1", "amazonaws.com"),
        ("cn-north-1", "amazonaws.com.cn"),
        ("eusc-de-east-1", "amazonaws.eu"), ("us-iso-east-1", "c2s.ic.gov"),
        ("us-isob-east-1", "sc2s.sgov.gov"),
    ])
    func `an AWS endpoint uses the domain of its region's partition`(region: String, domain: String) {
        #expect(
            AWSEnvironment.standardEndpoint(of: "s3", in: region, usesFIPS: false)
                == "https://s3.\(region).\(domain)")
    }
}
