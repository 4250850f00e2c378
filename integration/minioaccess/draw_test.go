//go:build scenarios

package minioaccess

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

type object = map[string]any

func toJSON(value any) string {
	text, _ := json.Marshal(value) // It has only strings.
	return string(text)
}

// The buckets of the teams have versioning, and the first two have no policy.
var (
	buckets = strings.Fields("private team-private team-a team-b team-c team-d app-logs web-logs files media inbox shared")
	folders = strings.Fields("open user1 user2")

	objectActions = strings.Fields(`GetObject GetObject GetObject PutObject PutObject PutObject DeleteObject GetObjectVersion DeleteObjectVersion
		GetObjectAttributes GetObjectTagging PutObjectTagging DeleteObjectTagging GetObjectVersionTagging AbortMultipartUpload ListMultipartUploadParts`)
	bucketActions = strings.Fields(`ListBucket ListBucket ListBucket ListBucketVersions ListBucketMultipartUploads GetBucketLocation ListAllMyBuckets
		GetBucketPolicy PutBucketPolicy GetBucketTagging PutBucketTagging GetBucketVersioning GetLifecycleConfiguration CreateBucket DeleteBucket`)
	wildcardActions = strings.Fields("* * Get* Put* List* Delete*")
	cannedACLs      = strings.Fields("private public-read public-read public-read-write authenticated-read bucket-owner-full-control")
)

type dice struct{ *rand.Rand }

func (d dice) pick(list ...string) string { return list[d.IntN(len(list))] }
func (d dice) oneIn(n int) bool           { return d.IntN(n) == 0 }

// pickSome returns up to most different entries, each with the prefix.
func (d dice) pickSome(most int, prefix string, list ...string) (some []string) {
	for range 1 + d.IntN(most) {
		some = append(some, prefix+d.pick(list...))
	}
	slices.Sort(some)
	return slices.Compact(some)
}

// drawPolicy returns the policy of a bucket, or for "" that of a user.
func (d dice) drawPolicy(bucket string) string {
	var statements []object
	for i := range 2 + d.IntN(4) {
		s := d.drawStatement(bucket)
		s["Effect"] = "Allow"
		if i > 1 && d.oneIn(2) {
			s["Effect"] = "Deny"
		}
		if bucket != "" {
			s["Principal"] = object{"AWS": []string{d.pick("*", "*", "*", "*", "*", "*", "user1", "arn:aws:iam:::user/user2")}}
		}
		statements = append(statements, s)
	}
	return toJSON(object{"Version": "2012-10-17", "Statement": statements})
}

// drawStatement draws no NotAction, which MinIO fails to store.
func (d dice) drawStatement(bucket string) object {
	const arn = "arn:aws:s3:::"
	wide := []string{bucket, bucket + "*"}
	if bucket == "" {
		bucket = d.pick("*", "*", "team-*", "*-logs", d.pick(buckets...))
		wide = []string{bucket, bucket + "/*", "*"}
	}
	objects := d.pickSome(2, arn+bucket, "/*", "/*", "/open/*", "/user*", "/${aws:username}/*", "/*/file")
	condition := func(key string, values ...string) object {
		return object{d.pick("StringEquals", "StringLike", "StringNotEquals", "StringNotLike"): object{key: d.pickSome(2, "", values...)}}
	}
	var s object
	switch d.IntN(12) {
	case 0:
		return object{"Action": "s3:ListBucket", "Resource": arn + bucket, "Condition": condition("s3:prefix", "", "open/", "user*", "${aws:username}/*")}
	case 1:
		return object{"Action": "s3:GetObject", "Resource": objects, "Condition": condition("s3:ExistingObjectTag/level", "low", "high")}
	case 2:
		s = object{"Action": d.pickSome(12, "s3:", slices.Concat(objectActions, bucketActions)...), "Resource": append(objects, arn+bucket)}
	case 3, 4, 5:
		s = object{"Action": d.pickSome(2, "s3:", wildcardActions...), "Resource": append(objects, arn+d.pick(wide...))}
	case 6, 7:
		s = object{"Action": d.pickSome(5, "s3:", bucketActions...), "Resource": arn + d.pick(wide...)}
	default:
		s = object{"Action": d.pickSome(6, "s3:", objectActions...), "Resource": objects}
	}
	switch d.IntN(16) {
	case 0:
		s["Condition"] = condition("aws:Referer", "https://app.example/", "https://*", "*", "")
	case 1:
		s["Condition"] = condition("aws:username", "user1", "user*")
	case 2:
		s["Condition"] = object{d.pick("IpAddress", "NotIpAddress"): object{"aws:SourceIp": d.pick("127.0.0.0/8", "192.0.2.0/24")}}
	case 3:
		s["Condition"] = object{"Bool": object{"aws:SecureTransport": d.pick("true", "false")}}
	}
	return s
}

func (d dice) drawACL() string { return "x-amz-acl=" + d.pick(cannedACLs...) }

func (d dice) drawTags() string {
	return d.pick("", "x-amz-tagging=level=low", "x-amz-tagging=level=high")
}

func (d dice) drawFile() string { return "/" + d.pick(buckets...) + "/" + d.pick(folders...) + "/file" }

const everybody = "http://acs.amazonaws.com/groups/global/AllUsers"

// drawUpload returns one of the calls that store an object with an ACL.
func (d dice) drawUpload(path, acl string) string {
	return d.pick("PUT "+path+" <data/> "+d.drawTags(), "PUT "+path+" x-amz-copy-source="+d.drawFile(), "MULTIPART "+path, "FORM "+path) + " " + acl
}

// drawCall returns a call that changes nothing by which another call is decided. Root first stores an object whose name has
// "stored", and begins the upload UPLOAD. VERSION is a version of that object that is not the current one.
func (d dice) drawCall(bucket string, n int) string {
	const tags = "<Tagging><TagSet><Tag><Key>level</Key><Value>low</Value></Tag></TagSet></Tagging>"
	name := fmt.Sprintf("%s/%d", d.pick(folders...), n)
	bucket = "/" + bucket
	file, fresh, stored := bucket+"/"+d.pick(folders...)+"/file", bucket+"/"+name+"-new", bucket+"/"+name+"-stored"
	acl := d.pick(d.drawACL(), d.drawACL(), d.drawACL(), "x-amz-grant-read=uri="+everybody, "x-amz-acl=log-delivery-write", "")
	switch kind := d.IntN(20); {
	case kind < 6:
		return d.pick("GET "+file, "HEAD "+file, "PRESIGNED "+file, "GET "+file+" referer=https://app.example/", "GET "+file+"?tagging", "GET "+file+"?acl",
			"GET "+file+"?attributes x-amz-object-attributes=ETag", d.pick("GET ", "HEAD ")+file+"-missing", "GET "+file+"-missing?tagging")
	case kind < 9:
		return "GET " + bucket + "?" + d.pick("list-type=2", "marker=", "versions", "uploads") + d.pick("", "&prefix=", "&prefix=open/", "&prefix=user1/&delimiter=/")
	case kind < 12:
		return "GET " + bucket + "?" + d.pick("location", "acl", "policy", "policyStatus", "tagging", "versioning", "lifecycle", "notification", "encryption", "object-lock")
	case kind < 14:
		return d.pick("HEAD "+bucket, "DELETE "+bucket, "PUT "+bucket+"?tagging "+tags, "DELETE "+bucket+"?lifecycle", fmt.Sprintf("PUT /team-%d-new %s", n, acl))
	case kind < 15:
		return "PUT " + d.pick(bucket, file) + "?acl " + d.pick("x-amz-acl=private", d.drawACL(), "<AccessControlPolicy><AccessControlList><Grant><Grantee><URI>"+
			everybody+"</URI></Grantee><Permission>"+d.pick("READ", "FULL_CONTROL")+"</Permission></Grant></AccessControlList></AccessControlPolicy>")
	case kind < 18:
		return d.drawUpload(fresh, acl)
	case kind < 19 && strings.HasPrefix(bucket, "/team-"):
		return d.pick("GET "+stored+"?", "GET "+stored+"?tagging&", "DELETE "+stored+"?") + "versionId=VERSION"
	}
	return d.pick("DELETE "+stored, "PUT "+stored+"?tagging "+tags, "DELETE "+stored+"?tagging", d.pick("GET ", "DELETE ")+bucket+"/"+name+"?uploadId=UPLOAD",
		"POST "+bucket+"?delete <Delete><Object><Key>"+name+"</Key></Object></Delete>")
}
