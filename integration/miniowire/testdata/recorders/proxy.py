"""Records what a program sends to a server: proxy.py ADDRESS FILE COMMAND...

The program finds the proxy in ENDPOINT. Before each call, it gets /-/FIXTURE/TITLE. The response has the name of a new
bucket, and the id of the first version in it. recording_test.go describes the format of FILE.
"""
import base64
import hashlib
import http.client
import http.server
import io
import os
import pathlib
import re
import subprocess
import sys
import threading
import urllib.parse
import uuid
import zipfile

import minio
import minio.versioningconfig

ADDRESS, FILE, COMMAND = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3:]
DROPPED = "host authorization x-amz-date user-agent content-length connection transfer-encoding accept accept-encoding accept-language sec-fetch-mode".split()
SIGNATURE = re.compile("X-Amz-(Algorithm|Credential|Date|Expires|SignedHeaders|Signature)=")
CURSORS = {"uploadId": "UploadId", "continuation-token": "NextContinuationToken", "marker": "NextMarker",
           "key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker"}
calls, fixtures = {}, {}
lines, variables = [], {}
lock = threading.Lock()


def make_fixture(kind, bucket):
    def put(name, data=b"data", **headers):
        client.put_object(bucket, name, io.BytesIO(data), len(data), metadata=headers, part_size=8 << 20)

    if kind == "none":
        return
    client.make_bucket(bucket, object_lock=kind in ("lockable", "retained"))
    if kind == "versions":
        client.set_bucket_versioning(bucket, minio.versioningconfig.VersioningConfig("Enabled"))
        put("a", b"old")
    if kind == "retained":
        put("a", **{"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2100-01-01T00:00:00Z"})
    elif kind != "empty":
        put("a", colour="red", **{"x-amz-tagging": "old=tag"})
    if kind == "tree":
        for name in ("dir/b c", "dir/sub/d", "dirt"):
            put(name)
    if kind == "large":
        put("large", b"z" * (5 << 20))
    if kind == "upload":
        client._create_multipart_upload(bucket, "b", {})
    if kind == "zip":
        data = io.BytesIO()
        with zipfile.ZipFile(data, "w") as archive:
            archive.writestr(zipfile.ZipInfo("inner"), "data")
        put("b.zip", data.getvalue())


def begin(kind, title):
    global lines, variables
    bucket = "b" + uuid.uuid4().hex
    lines = fixtures[f"call none {kind}"] = []
    variables = {bucket: "${Bucket}"}
    make_fixture(kind, bucket)
    lines = calls[f"call {kind} {title}"] = []
    return " ".join([*variables, "null"][:2])


def read_chunks(stream):
    data = b""
    while size := int(stream.readline().split(b";")[0], 16):
        data += stream.read(size)
        stream.readline()
    return data


def quote(text):
    if re.fullmatch("[ -_a-~]*", text):
        return f"`{text}`"
    return '"' + text.encode("unicode_escape").decode().replace('"', r'\"') + '"'


def describe_body(text):
    for i, piece in enumerate(re.split("(z{64,}|\0{16,})", text)):
        if i % 2:
            yield f"repeat {len(piece)} {quote(piece[0])}"
        elif piece:
            yield "body " + quote(piece)


def describe_form(text, boundary):
    fields = dict(re.findall(r'(?s)name="([^"]+)"\r\n(?:[^\r]+\r\n)*\r\n(.*?)\r\n--', text))
    fields = {name.lower(): value for name, value in fields.items()}
    policy = base64.b64decode(fields["policy"]).decode()
    policy = re.sub(r'("expiration": ?")[^"]+', r"\1${Expiration}", policy)
    text = re.sub(r"Content-Length: \d+\r\n", "", text.replace(boundary, "line"))
    changing = {"policy": "${Policy}", "x-amz-signature": "${Signature}", "x-amz-credential": "${Credential}", "x-amz-date": "${Date}"}
    if "x-minio-fanout-list" in fields:
        changing["key"] = "random-name"
    for name, variable in changing.items():
        text, policy = text.replace(fields[name], variable), policy.replace(fields[name], variable)
    yield "policy " + quote(policy)
    for part in re.split("(?=--line\r)", text):
        yield from describe_body(part)


def describe(request, body):
    path, _, query = request.path.partition("?")
    pairs = [pair for pair in query.split("&") if pair and not SIGNATURE.match(pair)]
    for name, element in CURSORS.items():
        pairs = [re.sub(f"^{name}=.+", f"{name}=${{{element}}}", pair) for pair in pairs]
    # MinIO sends no status before its first ping.
    pairs = [pair.replace("ping=10", "ping=1") for pair in pairs]
    pairs = [re.sub("^reset-id=.*", "reset-id=random", pair) for pair in pairs]
    path = re.sub(r"snowball[^/]*\.tar", "snowball.tar", path)
    how = "signed" if "authorization" in request.headers else "presigned" if SIGNATURE.search(query) else "anonymous"
    yield f"{how} {request.command} {path}{'?' if pairs else ''}{'&'.join(pairs)}"
    trailers = []
    if request.headers.get("x-amz-content-sha256", "").startswith("STREAMING"):
        stream = io.BytesIO(body)
        body = read_chunks(stream)
        trailers = [line for line in stream.read().decode().split() if "signature" not in line]
    boundary = request.headers.get_boundary()
    for name, value in sorted((name.lower(), value) for name, value in request.headers.items()):
        if name in DROPPED or value == hashlib.sha256(body).hexdigest():
            continue
        value = value.replace(base64.b64encode(hashlib.md5(body).digest()).decode(), "${MD5}")
        yield f"header {name}: {value.replace(boundary, 'line') if boundary else value}".strip()
    text = body.decode("latin-1")
    if "<CompleteMultipartUpload" in text:
        numbers = iter(re.findall(r"<PartNumber>(\d+)", text))
        text = re.sub(r"[0-9a-f]{32}(-\d+)?", lambda _: f"${{Part{next(numbers)}}}", text)
    yield from describe_form(text, boundary) if boundary else describe_body(text)
    yield from ("trailer " + line for line in trailers)


class Proxy(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def respond(self, status, headers, body):
        self.send_response_only(status)
        for name, value in [*headers, ("Connection", "close")]:
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def record(self, body, status, version=None):
        text = "\n\t".join([*describe(self, body), f"status {status}"])
        for value, variable in variables.items():
            text = text.replace(value, variable)
        if version not in (None, "null", *variables):
            variables[version] = f"${{Version{len(variables)}}}"
        is_retry = lines[-1:] == [text]
        if not is_retry:
            lines.append(text)

    def forward(self):
        if self.path.startswith("/-/"):
            return self.respond(200, [], begin(*urllib.parse.unquote(self.path[3:]).split("/", 1)).encode())
        if "transfer-encoding" in self.headers:
            body = read_chunks(self.rfile)
            self.rfile.readline()
            del self.headers["transfer-encoding"]
        else:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if "events=" in self.path:  # Only an error ends a listener.
            self.record(body, 200)
            return self.respond(403, [("Content-Type", "application/xml")], b"<Error><Code>AccessDenied</Code></Error>")
        with lock:
            server = http.client.HTTPConnection(ADDRESS)
            server.request(self.command, self.path, body or None, self.headers)
            response = server.getresponse()
            self.record(body, response.status, response.getheader("x-amz-version-id"))
            self.respond(response.status, response.getheaders(), response.read())

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


def format_calls(recorded):
    return ["\n".join([title, *steps]) + "\n\n" for title, steps in recorded.items()]


proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
threading.Thread(target=proxy.serve_forever, daemon=True).start()
os.environ["ENDPOINT"] = f"127.0.0.1:{proxy.server_port}"
client = minio.Minio(os.environ["ENDPOINT"], os.environ["MINIO_ROOT_USER"], os.environ["MINIO_ROOT_PASSWORD"], secure=False, region="us-east-1")
for fixture in "none empty object tree versions lockable retained large upload zip".split():
    begin(fixture, "")
FILE.with_name("fixtures.txt").write_text("".join(format_calls(fixtures))[:-1])
subprocess.run(COMMAND, check=True)
# An older release adds only the calls in which it differs.
known = "".join(other.read_text() + "\n" for other in FILE.parent.glob("minio-*.txt") if other != FILE)
sent = format_calls({title: steps for title, steps in calls.items() if steps})
FILE.write_text("".join(call for call in sent if call not in known)[:-1])
