"""Fills an S3 store, changes it, or prints what boto3 sees in it: minio.py fill|change|show ENDPOINT."""
import datetime
import gzip
import hashlib
import json
import random
import sys

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

s3 = boto3.client("s3", endpoint_url=sys.argv[2], config=Config(s3={"addressing_style": "path"}))
NAMES = ["a b", "a+b", "100%", "q?x=1&y", "#hash", "<xml>'\"", "grün/日本語", "tab\there", "folder/", "a-b/c", "a/b", "x" * 200]
HEADERS = ["ContentType", "ContentEncoding", "CacheControl", "ContentDisposition", "ContentLanguage", "Metadata", "ETag",
           "LastModified", "ObjectLockMode", "ObjectLockRetainUntilDate", "ChecksumCRC32", "ChecksumSHA256"]


def in_days(days):
    return datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0) + datetime.timedelta(days=days)


def put(bucket, key, body=b"", **more):
    return s3.put_object(Bucket=bucket, Key=key, Body=body, **more).get("VersionId")


def set_versioning(bucket, status):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def put_parts(bucket, key, sizes):
    at = {"Bucket": bucket, "Key": key}
    at["UploadId"] = s3.create_multipart_upload(**at, Metadata={"made": "of parts"}, ChecksumAlgorithm="CRC32")["UploadId"]
    parts = []
    for number, size in enumerate(sizes, 1):
        part = s3.upload_part(**at, PartNumber=number, Body=random.Random(number).randbytes(size), ChecksumAlgorithm="CRC32")
        parts.append({"PartNumber": number, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]})
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})


def fill():
    for bucket in ["plain", "history", "suspended"]:
        s3.create_bucket(Bucket=bucket)
    put("history", "from before", b"the null version")
    set_versioning("history", "Enabled")
    put("history", "from before", b"a version with an id")
    for name in NAMES:
        body = b"" if name.endswith("/") else name.encode()
        put("plain", name, body)
        put("history", name, body, Tagging="kind=odd&with=a%20space")
    for i in range(10):
        put("history", "many", b"version %d" % i, Metadata={"number": str(i)})
        if i % 4 == 1:
            s3.delete_object(Bucket="history", Key="many")
    put("history", "deleted", b"hidden")
    s3.delete_object(Bucket="history", Key="deleted")
    put_parts("history", "parts", [5 << 20, (6 << 20) + 1, 7])
    put("plain", "packed", gzip.compress(b"text"), ContentEncoding="gzip", ContentType="text/plain", CacheControl="no-store",
        ContentDisposition="attachment", ContentLanguage="de", ChecksumAlgorithm="SHA256")

    # The listing has two pages, and the first ends within a name.
    for i in range(340):
        put("history", "crowd/%03d" % i, b"one")
        put("history", "crowd/%03d" % i, b"two")
        s3.delete_object(Bucket="history", Key="crowd/%03d" % i)

    set_versioning("suspended", "Enabled")
    put("suspended", "name", b"kept")
    set_versioning("suspended", "Suspended")
    put("suspended", "name", b"null")

    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    put("locked", "free", b"from before the default")
    s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 2}}})
    put("locked", "default", b"x")
    put("locked", "compliance", b"x", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=in_days(3), ObjectLockLegalHoldStatus="ON")

    s3.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": [{"Key": "team", "Value": "storage"}]})
    s3.put_bucket_policy(Bucket="plain", Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"],
         "Resource": ["arn:aws:s3:::plain/public/*", "arn:aws:s3:::plain/shared/*"]}]}))
    s3.put_bucket_notification_configuration(Bucket="plain", NotificationConfiguration={"QueueConfigurations": [
        {"Id": "pictures", "QueueArn": "arn:minio:sqs::PRIMARY:webhook", "Events": ["s3:ObjectCreated:*"],
         "Filter": {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}}}]})
    s3.put_bucket_lifecycle_configuration(Bucket="history", LifecycleConfiguration={"Rules": [
        {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 30}}]})


def change():
    put("plain", "a b", b"other content")
    s3.delete_object(Bucket="plain", Key="a+b")
    s3.delete_object(Bucket="history", Key="many", VersionId=newest("many"))
    put("history", "deleted", b"back again")
    s3.put_object_tagging(Bucket="history", Key="parts", Tagging={"TagSet": [{"Key": "new", "Value": "tag"}]})
    s3.put_object_retention(Bucket="locked", Key="compliance", Retention={"Mode": "COMPLIANCE", "RetainUntilDate": in_days(9)})
    s3.put_object_legal_hold(Bucket="locked", Key="compliance", LegalHold={"Status": "OFF"})


def newest(key):
    return s3.list_object_versions(Bucket="history", Prefix=key)["Versions"][0]["VersionId"]


def say(*words):
    print(json.dumps(words, default=str, sort_keys=True))


def in_order(policy):
    """MinIO sends the lists of a policy in another order each time. The import adds an Id."""
    return json.loads(policy, object_hook=lambda o: {
        k: sorted(v, key=str) if isinstance(v, list) else v for k, v in sorted(o.items()) if (k, v) != ("Id", "imported from MinIO")})


def show_version(bucket, version):
    at = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
    got = s3.get_object(**at, ChecksumMode="ENABLED")
    say(hashlib.sha256(got["Body"].read()).hexdigest(), got.get("ObjectLockLegalHoldStatus") == "ON", {h: got.get(h) for h in HEADERS},
        sorted((t["Key"], t["Value"]) for t in s3.get_object_tagging(**at)["TagSet"]))
    if "-" in got["ETag"]:
        count = s3.head_object(**at, PartNumber=1)["PartsCount"]
        say([s3.head_object(**at, PartNumber=n + 1)["ContentLength"] for n in range(count)])


def show():
    for bucket in [b["Name"] for b in s3.list_buckets()["Buckets"]]:
        status = s3.get_bucket_versioning(Bucket=bucket).get("Status")
        for get, field in [(s3.get_object_lock_configuration, "ObjectLockConfiguration"), (s3.get_bucket_policy, "Policy"),
                           (s3.get_bucket_lifecycle_configuration, "Rules"), (s3.get_bucket_tagging, "TagSet"),
                           (s3.get_bucket_notification_configuration, "QueueConfigurations")]:
            try:
                value = get(Bucket=bucket).get(field)
                say(bucket, status, field, in_order(value) if field == "Policy" else value)
            except ClientError as e:
                if e.response["ResponseMetadata"]["HTTPStatusCode"] != 404:
                    raise
        pages = list(s3.get_paginator("list_object_versions").paginate(Bucket=bucket))
        for kind in ["Versions", "DeleteMarkers"]:
            for v in sorted((v for page in pages for v in page.get(kind, [])), key=lambda v: v["Key"]):
                # Without versioning, Ashlar lists whole seconds, as Amazon does.
                date = v["LastModified"] if status else v["LastModified"].replace(microsecond=0)
                say(bucket, kind, v["Key"], v["VersionId"], v["IsLatest"], date, v.get("Size"), v.get("ETag"))
                if kind == "Versions" and not v["Key"].startswith("crowd/"):
                    show_version(bucket, v)


{"fill": fill, "change": change, "show": show}[sys.argv[1]]()
