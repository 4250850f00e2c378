package s3

import "github.com/ashlar/ashlar/internal/s3/sigv4"

// Programs compare the messages of errors with those of S3, because some libraries give them nothing else. People need the
// reason, and aws and mc show only the message. So an error has S3's message if its code says enough, and the gateway's own
// if there are many causes, as for InvalidArgument or MalformedXML.

// standardMessages must match S3's error messages exactly, including the final period.
var standardMessages = map[string]string{
	"BucketAlreadyExists": "The requested bucket name is not available. The bucket namespace is shared by all users of the system. " +
		"Please select a different name and try again.",
	"BucketAlreadyOwnedByYou": "Your previous request to create the named bucket succeeded and you already own it.",
	"BucketNotEmpty":          "The bucket you tried to delete is not empty",
	"EntityTooSmall":          "Your proposed upload is smaller than the minimum allowed size",
	"ExpiredToken":            "The provided token has expired.",
	"InvalidToken":            "The provided token is malformed or otherwise invalid.",
	"InvalidAccessKeyId":      "The AWS Access Key Id you provided does not exist in our records.",
	"InvalidPart": "One or more of the specified parts could not be found.  The part may not have been uploaded, " +
		"or the specified entity tag may not match the part's entity tag.",
	"InvalidPartNumber":                              "The requested partnumber is not satisfiable",
	"InvalidPartOrder":                               "The list of parts was not in ascending order. Parts must be ordered by part number.",
	"InvalidRedirectLocation":                        "The website redirect location is not valid",
	"InvalidRange":                                   "The requested range is not satisfiable",
	"KeyTooLongError":                                "Your key is too long",
	"MethodNotAllowed":                               "The specified method is not allowed against this resource.",
	"MissingContentLength":                           "You must provide the Content-Length HTTP header.",
	"NoSuchBucket":                                   "The specified bucket does not exist",
	"NoSuchBucketPolicy":                             "The bucket policy does not exist",
	"NoSuchCORSConfiguration":                        "The CORS configuration does not exist",
	"NoSuchKey":                                      "The specified key does not exist.",
	"NoSuchLifecycleConfiguration":                   "The lifecycle configuration does not exist",
	"NoSuchObjectLockConfiguration":                  "The specified object does not have a ObjectLock configuration",
	"NoSuchPublicAccessBlockConfiguration":           "The public access block configuration was not found",
	"NoSuchTagSet":                                   "The TagSet does not exist",
	"NoSuchUpload":                                   "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.",
	"NoSuchVersion":                                  "The specified version does not exist.",
	"NoSuchWebsiteConfiguration":                     "The specified bucket does not have a website configuration",
	"ObjectLockConfigurationNotFoundError":           "Object Lock configuration does not exist for this bucket",
	"OwnershipControlsNotFoundError":                 "The bucket ownership controls were not found",
	"PreconditionFailed":                             "At least one of the pre-conditions you specified did not hold",
	"ReplicationConfigurationNotFoundError":          "The replication configuration was not found",
	"RequestTimeTooSkewed":                           "The difference between the request time and the current time is too large.",
	"ServerSideEncryptionConfigurationNotFoundError": "The server side encryption configuration was not found",
	"SignatureDoesNotMatch":                          "The request signature we calculated does not match the signature you provided. Check your key and signing method.",
}

// errorText is what a response says about an error.
type errorText struct {
	Code    string
	Message string
	// Explanation is the gateway's own description of the error. It is omitted if Message already contains it.
	Explanation string `xml:",omitempty" json:",omitempty"`
}

func wordError(e *sigv4.Error) errorText {
	if standard := standardMessages[e.Code]; standard != "" {
		return errorText{e.Code, standard, e.Message}
	}
	if e.Code == "AccessDenied" { // S3 adds reasons too, so programs search for these words.
		return errorText{Code: e.Code, Message: "Access Denied. " + e.Message}
	}
	return errorText{Code: e.Code, Message: e.Message}
}
