#!/usr/bin/env python3
"""The folders of an `ashlar server` with one thing of each kind that feature level 3 keeps.
A SET with a file root.key, a key made for it alone, is encrypted and also has what level 4 keeps.
A SET with a file has-level5 also has what level 5 keeps.
A SET with a file has-level6 has that in the formats of level 6, and two exports; making it needs age-keygen.
A SET with a file has-level7 also has two backups of the metadata that share parts. The newer one must still restore.
A SET with a file has-level8 must also have kept the senders in its audit rows, the gaps in its versions, and its history of findings.

server.py make BINARY SET   stores them, and writes SET/server.tar.zst and SET/server.json
server.py check BINARY SET  opens them, and compares all that clients see with server.json
"""
import datetime, hashlib, json, os, random, re, shutil, subprocess, sys, tempfile, time, urllib.request
import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

mode, binary, folder = sys.argv[1], os.path.realpath(sys.argv[2]), os.path.realpath(sys.argv[3])
PORT, DISKS = 18700, ["data/d1", "data/d2", "data/d3", "data/d4"]
ROOT, READER = ("released", "a-secret-for-this-check-only"), ("reader", "another-secret-for-this-check")
LEVEL4 = os.path.exists(f"{folder}/root.key")
LEVEL5 = os.path.exists(f"{folder}/has-level5")
LEVEL6 = os.path.exists(f"{folder}/has-level6")
LEVEL7 = os.path.exists(f"{folder}/has-level7")
LEVEL8 = os.path.exists(f"{folder}/has-level8")
EXPORTS = {"plain": [], "age": ["--age-identity", "data/export.key"]}
OWN_KEY = dict(SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
work = tempfile.TemporaryDirectory()
os.chdir(work.name)
os.environ.pop("ASHLAR_ENDPOINTS", None)
os.environ.update(HOME=work.name, XDG_CONFIG_HOME=work.name, AWS_EC2_METADATA_DISABLED="true")


def client(key, service="s3"):
    made = boto3.client(service, endpoint_url=f"http://127.0.0.1:{PORT + 80}", region_name="us-east-1",
                        aws_access_key_id=key[0], aws_secret_access_key=key[1], aws_session_token=key[2] if key[2:] else None,
                        config=Config(retries={"max_attempts": 2}))
    if LEVEL4:  # as behind a proxy that ends TLS, for SSE-C
        made.meta.events.register("before-send", lambda request, **_: request.headers.update({"X-Forwarded-Proto": "https"}))
    return made


def ashlar(*words):
    done = subprocess.run([binary, *words], capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"ashlar {' '.join(words)}: {done.stderr.strip()}")
    return done.stdout


def until(what, test, seconds=90):
    end, last = time.time() + seconds, ""
    while time.time() < end:
        try:
            if test():
                return
        except Exception as e:
            last = e
        time.sleep(0.5)
    sys.exit(f"{what}: not within {seconds} s. {last} {open('log').read()[-400:]}")


def is_well():
    """Stored folders grow older, and so do their last backup and their last scrub."""
    done = subprocess.run([binary, "doctor", "-o", "json"], capture_output=True, text=True)
    wrong = [f["what"] for f in json.loads(done.stdout)["findings"] if f["wrong"] and f["code"] not in ("backup-old", "scrub-late")]
    if wrong:
        raise RuntimeError(wrong)
    return True


def refused(call, **args):
    try:
        call(**args)
    except ClientError as e:
        return e.response["Error"]["Code"]


def make():
    rng = random.Random(7)
    for name in ("versions", "coded", "plain"):
        s3.create_bucket(Bucket=name)
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    for body in (b"first", rng.randbytes(20000), b"third" * 9000):
        s3.put_object(Bucket="versions", Key="ordner äöü/a b", Body=body, Tagging="team=masons", Metadata={"n": str(len(body))})
    s3.put_object(Bucket="versions", Key="gone", Body=b"below a marker")
    s3.delete_object(Bucket="versions", Key="gone")
    s3.put_bucket_lifecycle_configuration(Bucket="versions", LifecycleConfiguration={"Rules": [
        {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 30}}]})
    far = datetime.datetime(2060, 1, 1, tzinfo=datetime.timezone.utc)
    s3.put_object(Bucket="locked", Key="kept", Body=rng.randbytes(9000), ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=far)
    s3.put_object(Bucket="locked", Key="held", Body=b"on hold", ObjectLockLegalHoldStatus="ON")
    s3.put_object(Bucket="plain", Key="open/a", Body=b"as of monday")
    s3.put_object(Bucket="plain", Key="closed/b", Body=rng.randbytes(7000))
    upload = s3.create_multipart_upload(Bucket="plain", Key="parts", ChecksumAlgorithm="CRC32")["UploadId"]
    parts = []
    for n, body in enumerate((b"stone " * 900000, b"mortar"), 1):
        part = s3.upload_part(Bucket="plain", Key="parts", UploadId=upload, PartNumber=n, Body=body, ChecksumAlgorithm="CRC32")
        parts.append({"PartNumber": n, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]})
    s3.complete_multipart_upload(Bucket="plain", Key="parts", UploadId=upload, MultipartUpload={"Parts": parts})
    ashlar("snapshot", "create", "plain", "monday")
    ashlar("snapshot", "publish", "plain", "monday", "plain-monday")
    s3.put_object(Bucket="plain", Key="open/a", Body=b"as of tuesday")
    s3.put_bucket_policy(Bucket="plain", Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::plain/never/*"}]}))
    ashlar("bucket", "set", "plain", "--quota", "20MiB")
    with open("reader.env", "w", opener=lambda p, f: os.open(p, f, 0o600)) as f:
        f.write(f"AWS_ACCESS_KEY_ID={READER[0]}\nAWS_SECRET_ACCESS_KEY={READER[1]}\n")
    ashlar("key", "import", "reader.env", "--allow", "read:plain/open/")
    ashlar("gc", "set", "--code-after", "1s", "--grace", "1s")
    ashlar("bucket", "set", "coded", "--code", "2+1")
    for n in range(8):
        s3.put_object(Bucket="coded", Key=f"piece-{n}", Body=rng.randbytes(40000))
    until("coding", lambda: "4 complete" in ashlar("status"), 180)


def make_level4():
    rng = random.Random(8)
    ashlar("bucket", "create", "born", "--code", "2+1", "--code-writes", "on")
    s3.put_object(Bucket="born", Key="photo", Body=rng.randbytes(300000))
    ashlar("bucket", "create", "dumps", "--cut", "by-content")
    rows = b"".join(b"row %d of a table that is dumped each night\n" % n for n in range(60000))
    s3.put_object(Bucket="dumps", Key="monday", Body=rows)
    s3.put_object(Bucket="dumps", Key="tuesday", Body=b"a new first row\n" + rows)
    ashlar("bucket", "fork", "dumps", "forked")
    s3.delete_object(Bucket="dumps", Key="monday")
    s3.create_bucket(Bucket="own-key")
    s3.put_object(Bucket="own-key", Key="a", Body=rng.randbytes(70000), **OWN_KEY)
    ashlar("bucket", "create", "www", "--website", "index=index.html")
    s3.put_bucket_policy(Bucket="www", Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::www/*"}]}))
    s3.put_object(Bucket="www", Key="index.html", Body=b"published")
    ashlar("website", "publish", "www")
    s3.put_object(Bucket="www", Key="index.html", Body=b"a draft")
    ashlar("group", "create", "staff", "--allow", "read:dumps")
    ashlar("user", "create", "mason", "--group", "staff")
    json.dump(json.loads(ashlar("key", "create", "--user", "mason", "--name", "laptop", "-o", "json")), open("data/user.json", "w"))


def survey_level4():
    key = json.load(open("data/user.json"))
    user = key["id"], key["secret"]
    session = client(user, "sts").get_session_token()["Credentials"]
    session = session["AccessKeyId"], session["SecretAccessKey"], session["SessionToken"]
    page = urllib.request.Request(f"http://127.0.0.1:{PORT + 90}/", headers={"Host": "www.localhost"})
    return {
        "own key": [hashlib.sha256(s3.get_object(Bucket="own-key", Key="a", **OWN_KEY)["Body"].read()).hexdigest(),
                    bool(refused(s3.get_object, Bucket="own-key", Key="a"))],
        "encryption": s3.head_object(Bucket="born", Key="photo")["ServerSideEncryption"],
        "website": urllib.request.build_opener(urllib.request.ProxyHandler({})).open(page).read().decode(),
        "user": [refused(client(who).get_object, Bucket=b, Key="tuesday") for who in (user, session) for b in ("dumps", "forked")]}


def make_level5():
    ashlar("bucket", "create", "packed", "--compression", "better")
    s3.put_object(Bucket="packed", Key="rows", Body=b"".join(b"row %d of an indexed block\n" % n for n in range(40000)))
    ashlar("key", "create", "--owner", "finance", "--allow", "list:*")
    ashlar("limit", "set", "--owner", "finance", "--quota", "2TiB", "--requests", "2000")


def survey_level5():
    return {
        "range": s3.get_object(Bucket="packed", Key="rows", Range="bytes=700000-700099")["Body"].read().decode(),
        "limit": [word in ashlar("limit", "list", "-o", "json") for word in ("finance", str(2 << 40))]}


def make_level6():
    rng = random.Random(9)
    subprocess.run(["age-keygen", "-o", "data/export.key"], check=True, capture_output=True)
    ashlar("bucket", "create", "large", "--code", "2+1", "--code-writes", "on", "--compression", "better")
    s3.put_object(Bucket="large", Key="text", Body=b"".join(b"course %d of the wall\n" % n * 999 for n in range(1700)))
    s3.put_object(Bucket="large", Key="noise", Body=rng.randbytes(600000))
    ashlar("limit", "set", "--owner", "finance", "--quota", "1GiB", "--quota-buckets", "3", "--requests", "517")
    for name, flags in EXPORTS.items():
        os.mkdir(f"data/export-{name}")
        for body in (b"of the first run", b"of the second run"):
            s3.put_object(Bucket="versions", Key="exported", Body=body)
            ashlar("export", f"data/export-{name}", "--bucket", "versions,locked,own-key", "--keys", "--keep", "36500d", *(flags or ["--allow-unencrypted"]))


def survey_level6():
    seen = {"ranges": [hashlib.sha256(s3.get_object(Bucket="large", Key=key, Range=f"bytes={at}-{at + 20000}")["Body"].read()).hexdigest()
                       for key, at in (("text", 4190000), ("noise", 290000))],
            "limits": [word for word in ("finance", "1073741824", "517") if word in ashlar("limit", "list", "-o", "json")]}
    for name, flags in EXPORTS.items():
        ashlar("export", "verify", f"data/export-{name}", *flags)
        into = f"{mode}-{name}"
        ashlar("import", f"data/export-{name}", "versions", "--at", "1", "--into", into, "--accept-wider-access", *flags)
        seen[f"export {name}"] = [[v["Key"], v["VersionId"], v["ETag"]] for v in s3.list_object_versions(Bucket=into)["Versions"]]
    return seen


def make_level7():
    for body in (b"before the older backup", b"before the newer backup"):
        s3.put_object(Bucket="dumps", Key="note", Body=body)
        ashlar("cluster", "backup", "--into-blocks")


def drill_stored_backup():
    with open("recovery.key", "w", opener=lambda p, f: os.open(p, f, 0o600)) as f:
        f.write(re.search(r"(\w{5}-){5}\w{5}", open("data/recovery.key").read())[0])
    ashlar("cluster", "drill", "stored-backup", "--recovery-key-file", "recovery.key")


def check_level8():
    row = json.loads(ashlar("audit", "--object", "dumps/monday", "--kind", "delete", "-o", "json"))
    if [row.get(name) for name in ("for_key", "by_key_name", "client_from")] != [ROOT[0], "first key", "127.0.0.1"]:
        sys.exit(f"the audit row does not name its sender: {row}")
    # The versions were stored, and the history of findings began, before this delete.
    deleted = datetime.datetime.fromtimestamp(row["at_unix_ms"] // 1000 + 1, datetime.timezone.utc)
    if "ordner" not in ashlar("ls", "versions", "--at", deleted.isoformat()):
        sys.exit(f"the versions do not show the bucket at {deleted}")
    before = subprocess.run([binary, "ls", "versions", "--at", "2020-01-01"], capture_output=True, text=True).stderr
    if "had no versioning yet" not in before:
        sys.exit(f"the gap before the first version is not known: {before}")
    history = json.loads(ashlar("doctor", "--since", "2020-01-01", "-o", "json"))
    if not 0 < history["known_since_unix_ms"] < row["at_unix_ms"]:
        sys.exit(f"the history of findings has begun again: {history}")


def survey():
    seen = (survey_level4() if LEVEL4 else {}) | (survey_level5() if LEVEL5 else {}) | (survey_level6() if LEVEL6 else {})
    for bucket in ("versions", "locked", "plain", "plain-monday", "coded") + ("born", "dumps", "forked", "www") * LEVEL4 + ("large",) * LEVEL6:
        page = s3.list_object_versions(Bucket=bucket)
        for v in page.get("Versions", []):
            where = dict(Bucket=bucket, Key=v["Key"], **({} if v["VersionId"] == "null" else {"VersionId": v["VersionId"]}))
            got = s3.get_object(**where)
            seen[f"{bucket}/{v['Key']} {v['VersionId']}"] = [
                hashlib.sha256(got["Body"].read()).hexdigest(), v["ETag"], v["IsLatest"], str(got["LastModified"]), got["Metadata"],
                s3.get_object_tagging(**where)["TagSet"], got.get("ObjectLockMode"), str(got.get("ObjectLockRetainUntilDate")),
                got.get("ObjectLockLegalHoldStatus"), refused(s3.delete_object, **where) if bucket == "locked" else None]
        seen[f"{bucket} markers"] = [[m["Key"], m["VersionId"]] for m in page.get("DeleteMarkers", [])]
    seen["lifecycle"] = s3.get_bucket_lifecycle_configuration(Bucket="versions")["Rules"]
    seen["second part"] = s3.get_object(Bucket="plain", Key="parts", PartNumber=2)["Body"].read().decode()
    seen["denied put"] = refused(s3.put_object, Bucket="plain", Key="never/x", Body=b"x")
    seen["over quota"] = refused(s3.put_object, Bucket="plain", Key="large", Body=bytes(21 << 20))
    seen["reader"] = [refused(client(READER).get_object, Bucket="plain", Key=k) for k in ("open/a", "closed/b")]
    seen["by tag"] = ashlar("find", "versions", "--tag", "team=masons").split("\n")[0]
    return seen


if mode == "check":
    subprocess.run(["tar", "-I", "zstd", "-xf", f"{folder}/server.tar.zst"], check=True)
first = dict(ASHLAR_SERVER_ACCESS_KEY=ROOT[0], ASHLAR_SERVER_SECRET_KEY=ROOT[1]) if mode == "make" else {}
flags = []
if LEVEL4:
    shutil.copyfile(f"{folder}/root.key", "root.key")
    flags = ["--root-key-command", "cat root.key", "--allow-public", "--website-listen", f"127.0.0.1:{PORT + 90}", "--trusted-proxies", "127.0.0.1"]
if mode == "check" and LEVEL7:  # before the server can make a new backup
    ashlar("rebuild", "stored-backup", *(f"--data={disk}" for disk in DISKS), *flags[:2])
server = subprocess.Popen([binary, "server", *DISKS, *flags, "--base-port", str(PORT), "--backup-every", "5s" if mode == "make" else "1h"],
                          stdout=open("log", "w"), stderr=subprocess.STDOUT, env=os.environ | first)
try:
    s3 = client(ROOT)
    if mode == "make" and LEVEL4:
        until("a recovery key", lambda: s3.list_buckets() and open("data/recovery.key", "w").write(ashlar("cluster", "recovery-key")))
    until("the start", lambda: s3.list_buckets() and is_well())
    if mode == "make":
        make()
    if mode == "make" and LEVEL4:
        make_level4()
    if mode == "make" and LEVEL5:
        make_level5()
    if mode == "make" and LEVEL6:
        make_level6()
    if mode == "make" and LEVEL7:
        make_level7()
    if mode == "check" and LEVEL7:
        drill_stored_backup()
    if mode == "check" and LEVEL8:
        check_level8()
    seen = survey()
    s3.put_object(Bucket="coded", Key="new", Body=os.urandom(40000)) if mode == "check" else None
finally:
    server.kill()  # as in a crash: the journals are not empty
    server.wait()
    login = f"/dev/shm/ashlar-{os.getuid()}/server-login-{PORT}.pem"
    if os.path.exists(login):  # left by the killed server; later commands would take it for theirs
        os.remove(login)
if mode == "make":
    os.makedirs(folder, exist_ok=True)
    json.dump(seen, open(f"{folder}/server.json", "w"), indent=1, ensure_ascii=False)
    subprocess.run(["tar", "-I", "zstd -19 --long=27", "-cf", f"{folder}/server.tar.zst", "data"], check=True)
else:
    wanted = json.load(open(f"{folder}/server.json"))
    for name in sorted(wanted.keys() | seen.keys()):
        if seen.get(name) != wanted.get(name):
            sys.exit(f"{name}: was {wanted.get(name)}, is {seen.get(name)}")
    print(f"{os.path.basename(folder)}: versions, locks, snapshot, policy, quota, keys and stripes are whole"
          + ", and so are encryption, users, forks and websites" * LEVEL4 + "; also large blocks, limits and exports" * LEVEL6
          + ", and a backup in parts" * LEVEL7 + "; audit rows and histories too" * LEVEL8)
