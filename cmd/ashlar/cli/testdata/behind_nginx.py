"""Uses a gateway behind nginx as programs do. TestBehindNginx runs it."""
import io
import os

import boto3
import urllib3
from botocore.config import Config

endpoint = os.environ["AWS_ENDPOINT_URL"]
web = urllib3.PoolManager(ca_certs=os.environ["AWS_CA_BUNDLE"], retries=False)
large = os.urandom(40 << 20)


def connect(**settings):
    return boto3.client("s3", config=Config(retries={"total_max_attempts": 1}, **settings))


def read(key):
    return s3.get_object(Bucket="docs", Key=key)["Body"].read()


s3 = connect(signature_version="s3v4")
encodings = []
s3.meta.events.register("before-send.s3.PutObject", lambda request, **_: encodings.append(request.headers.get("Transfer-Encoding")))
s3.put_object(Bucket="docs", Key="chunked", Body=large)
assert encodings == [b"chunked"], encodings
assert read("chunked") == large
s3.upload_fileobj(io.BytesIO(large), "docs", "parts")
assert s3.head_object(Bucket="docs", Key="parts")["ETag"].endswith('-5"')
assert read("parts") == large

for key in ["a//b", "a/./b", "a/../b", "a b+c%2F?ü"]:
    s3.put_object(Bucket="docs", Key=key, Body=key.encode(), Metadata={"with_under.score": "1"})
    assert read(key) == key.encode(), key
    assert s3.head_object(Bucket="docs", Key=key)["Metadata"] == {"with_under.score": "1"}

page = b"<p>text</p>" * 1000
for signer in [s3, connect()]:  # Signature Version 4 and 2
    where = {"Bucket": "docs", "Key": "presigned"}
    got = web.request("PUT", signer.generate_presigned_url("put_object", {**where, "ContentType": "text/html"}), body=page, headers={"Content-Type": "text/html"})
    assert got.status == 200, got.data
    url = signer.generate_presigned_url("get_object", where)
    got = web.request("GET", url, headers={"Accept-Encoding": "gzip"}, decode_content=False)
    assert got.data == page and got.headers["ETag"].startswith('"'), got.headers
    got = web.request("GET", url.replace("presigned", "chunked"))
    assert got.status == 403 and b"SignatureDoesNotMatch" in got.data, got.data

    form = signer.generate_presigned_post("docs", "form", Conditions=[["content-length-range", 1, 3 << 20]])
    got = web.request("POST", form["url"], fields={**form["fields"], "file": ("f", large[: 2 << 20])})
    assert got.status == 204 and got.headers["Location"] == endpoint + "/docs/form", (got.data, got.headers)
    assert read("form") == large[: 2 << 20]
    got = web.request("POST", form["url"], fields={**form["fields"], "file": ("f", large)})
    assert got.status == 400 and b"EntityTooLarge" in got.data, got.data

try:
    s3.put_object(Bucket="missing", Key="large", Body=large)
    raise AssertionError("a put to a missing bucket has succeeded")
except s3.exceptions.NoSuchBucket:
    pass
