"""Makes the calls of minio-py 7. An older release reports and skips those that it lacks."""
import contextlib
import datetime
import io
import json
import os
import urllib.parse

import minio
import urllib3
from minio import commonconfig as common, lifecycleconfig as lifecycle, notificationconfig as notification
from minio import replicationconfig as replication, select, sse, sseconfig
from minio.datatypes import PostPolicy
from minio.deleteobjects import DeleteObject
from minio.objectlockconfig import ObjectLockConfig
from minio.retention import Retention
from minio.versioningconfig import VersioningConfig

ENDPOINT = os.environ["ENDPOINT"]
PAST, FUTURE = (datetime.datetime(year, 1, 1, tzinfo=datetime.timezone.utc) for year in (2015, 2099))
web = urllib3.PoolManager(retries=False)
tags = common.Tags(for_object=True)
tags["k"] = "v w"
retention = Retention("GOVERNANCE", FUTURE)


def connect(region):
    return minio.Minio(ENDPOINT, os.environ["MINIO_ROOT_USER"], os.environ["MINIO_ROOT_PASSWORD"], secure=False, region=region, http_client=web)


@contextlib.contextmanager
def call(fixture, title):
    global b, version
    b, version = web.request("GET", f"http://{ENDPOINT}/-/{fixture}/{urllib.parse.quote(title)}").data.decode().split()
    try:
        yield
    except Exception as error:
        print(f"{title}: {error!s:.150}")


def data():
    return io.BytesIO(b"data")


c = connect("us-east-1")
with call("none", "buckets"):
    connect(None).make_bucket(b, "eu-west-1", object_lock=True)
    connect(None).bucket_exists(b)
    c.list_buckets()
    c.remove_bucket(b)
for setting in "versioning tags lifecycle notification encryption replication policy".split():
    with call("empty", f"get_bucket_{setting} unset"):
        getattr(c, "get_bucket_" + setting)(b)
for fixture in ("object", "lockable"):
    for getter in (c.get_object_retention, c.is_object_legal_hold_enabled):
        with call(fixture, getter.__name__ + " unset"):
            getter(b, "a")
for options in (["Enabled"], ["Enabled", "Disabled"], ["Enabled", "Enabled"], ["Enabled", None, ["dir/"], True]):
    with call("empty", f"set_bucket_versioning {options}"):
        c.set_bucket_versioning(b, VersioningConfig(*options))
        c.get_bucket_versioning(b)
statement = {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "s3:GetObject"}
for title, make in {
    "tags": lambda: tags,
    "policy": lambda: json.dumps({"Version": "2012-10-17", "Statement": [{**statement, "Resource": f"arn:aws:s3:::{b}/*"}]}),
    "encryption": lambda: sseconfig.SSEConfig(sseconfig.Rule.new_sse_s3_rule()),
    "lifecycle": lambda: lifecycle.LifecycleConfig([
        lifecycle.Rule("Enabled", rule_id="days", rule_filter=common.Filter(prefix=""), expiration=lifecycle.Expiration(days=30),
                       noncurrent_version_expiration=lifecycle.NoncurrentVersionExpiration(3)),
        lifecycle.Rule("Disabled", rule_id="date", rule_filter=common.Filter(common.AndOperator("dir/", tags)), expiration=lifecycle.Expiration(FUTURE))]),
    "notification": lambda: notification.NotificationConfig(queue_config_list=[notification.QueueConfig(
        queue="arn:minio:sqs::hook:webhook", events=["s3:ObjectCreated:*"], config_id="1", prefix_filter_rule=notification.PrefixFilterRule("dir/"))]),
    "replication": lambda: replication.ReplicationConfig("role", [replication.Rule(
        status="Enabled", destination=replication.Destination("arn:aws:s3:::other"), rule_filter=common.Filter(prefix="dir/"), priority=1)]),
}.items():
    with call("empty", "set_bucket_" + title):
        getattr(c, "set_bucket_" + title)(b, make())
        getattr(c, "get_bucket_" + title)(b)
        getattr(c, "delete_bucket_" + title)(b)
with call("lockable", "set_object_lock_config"):
    c.set_object_lock_config(b, ObjectLockConfig("GOVERNANCE", 3, "Days"))
    c.get_object_lock_config(b)
    c.delete_object_lock_config(b)
with call("lockable", "retention and legal hold"):
    c.set_object_retention(b, "a", retention, version)
    c.get_object_retention(b, "a")
    c.enable_object_legal_hold(b, "a", version)
    c.is_object_legal_hold_enabled(b, "a")
    c.disable_object_legal_hold(b, "a")
with call("versions", "set_object_tags"):
    c.set_object_tags(b, "a", tags, version)
    c.get_object_tags(b, "a", version)
    c.delete_object_tags(b, "a")
everything = {"metadata": {"k": "v"}, "tags": tags, "retention": retention, "legal_hold": True}
with call("lockable", "put_object"):
    c.put_object(b, "b", data(), 4, "a/b", sse=sse.SseS3(), **everything)
with call("empty", "put_object in parts"):
    c.put_object(b, "b", io.BytesIO(b"z" * (5 << 20) + b"data"), -1, part_size=5 << 20, num_parallel_uploads=1)
with call("object", "append_object"):
    c.append_object(b, "a", data(), 4)
with call("empty", "upload_snowball_objects"):
    c.upload_snowball_objects(b, [common.SnowballObject("a", data=data(), length=4, mod_time=PAST)])
for directive in (None, "REPLACE"):
    with call("lockable", f"copy_object {directive}"):
        source = common.CopySource(b, "a", version_id=version, modified_since=PAST)
        c.copy_object(b, "b", source, metadata_directive=directive, tagging_directive=directive, **everything)
with call("lockable", "compose_object"):
    c.compose_object(b, "b", [common.ComposeSource(b, "a", offset=1, length=2)], **everything)
with call("versions", "get_object and stat_object"):
    c.get_object(b, "a", 1, 2, version_id=version).read()
    c.stat_object(b, "a")
with call("tree", "list_objects"):
    list(c.list_objects(b, "dir/", start_after="dir/a"))
    for option in ("recursive", "include_user_meta", "include_version", "use_api_v1", "fetch_owner"):
        list(c.list_objects(b, **{option: True}))
with call("retained", "remove_object and remove_objects"):
    c.remove_object(b, "a")
    list(c.remove_objects(b, [DeleteObject("a", version)], bypass_governance_mode=True))
with call("versions", "presigned URLs"):
    web.request("GET", c.presigned_get_object(b, "a", response_headers={"response-content-type": "a/b"}, version_id=version))
    web.request("PUT", c.presigned_put_object(b, "b"), body=b"data")
    web.request("PUT", c.get_presigned_url("PUT", b, "c", response_headers={"response-content-type": "a/b"}), body=b"data")
    web.request("DELETE", c.get_presigned_url("DELETE", b, "a"))
with call("empty", "presigned_post_policy"):
    policy = PostPolicy(b, FUTURE)
    policy.add_starts_with_condition("key", "dir/")
    policy.add_content_length_range_condition(1, 9)
    web.request("POST", f"http://{ENDPOINT}/{b}", fields={**c.presigned_post_policy(policy), "key": "dir/b", "file": ("file", b"data")})
with call("object", "select_object_content"):
    c.select_object_content(b, "a", select.SelectRequest("select * from s3object", select.CSVInputSerialization(), select.CSVOutputSerialization()))
with call("object", "prompt_object"):
    c.prompt_object(b, "a", "text")
with call("empty", "listen_bucket_notification"):
    next(iter(c.listen_bucket_notification(b)))
