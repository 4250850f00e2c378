//go:build scenarios

package guesses_test

// guess is one command line, without `ashlar`, in the habit of a tool.
type guess struct {
	tool, line string
	// leadsTo is a pattern for what its refusal must name. Without one, it must work, and print what matches shows.
	leadsTo, shows string
}

// tasks run in order, in one store.
var tasks = []struct {
	name    string
	guesses []guess
}{
	{"start on another port", []guess{
		{tool: "mc", line: "server new --address :9000", leadsTo: `--s3-listen`},
		{tool: "rclone", line: "server new --addr :9000", leadsTo: `--s3-listen`},
		{tool: "restic", line: "server new --listen :9000", leadsTo: `--s3-listen`},
		{tool: "garage", line: "server new --port 9000", leadsTo: `--s3-listen`},
		{tool: "garage", line: "server new --s3-listen 9000", leadsTo: `127.0.0.1:9000`},
		{tool: "rclone", line: "serve s3 new", leadsTo: `ashlar server`},
		{tool: "mc", line: "server new --console-address :9001", leadsTo: `--console-listen`},
	}},
	{"connect to a store", []guess{
		{tool: "mc", line: "alias set local http://127.0.0.1:9000 id secret", leadsTo: `ashlar login`},
		{tool: "aws", line: "configure", leadsTo: `ashlar login`},
		{tool: "aws", line: "ls --endpoint-url http://127.0.0.1:9000", leadsTo: `ashlar login`},
		{tool: "rclone", line: "config create remote s3", leadsTo: `ashlar login`},
	}},
	{"create a bucket", []guess{
		{tool: "mc", line: "mb local/videos", leadsTo: `ashlar bucket create`},
		{tool: "aws", line: "s3 mb s3://videos", leadsTo: `ashlar bucket create`},
		{tool: "aws", line: "s3api create-bucket --bucket videos", leadsTo: `ashlar bucket create`},
		{tool: "rclone", line: "mkdir remote:videos", leadsTo: `ashlar bucket create`},
		{tool: "restic", line: "init", leadsTo: `ashlar bucket create`},
		{tool: "garage", line: "bucket create videos", shows: `bucket +videos`},
	}},
	{"list the buckets", []guess{
		{tool: "mc", line: "ls", shows: `photos`},
		{tool: "aws", line: "s3 ls", leadsTo: `ashlar ls`},
		{tool: "rclone", line: "lsd remote:", leadsTo: `ashlar ls`},
		{tool: "garage", line: "bucket list", shows: `photos`},
	}},
	{"list objects", []guess{
		{tool: "mc", line: "ls --recursive photos", shows: `cat.jpg`},
		{tool: "mc", line: "ls --json photos", leadsTo: `-o json`},
		{tool: "aws", line: "ls s3://photos", leadsTo: `ashlar://photos`},
		{tool: "rclone", line: "ls remote:photos", leadsTo: `ashlar://photos`},
		{tool: "rclone", line: "lsf photos", leadsTo: `ashlar ls`},
		{tool: "mc", line: "tree photos", leadsTo: `ashlar ls -r`},
	}},
	{"upload a file", []guess{
		{tool: "mc", line: "cp cat.jpg photos/one.jpg", shows: `photos/one.jpg`},
		{tool: "aws", line: "s3 cp cat.jpg s3://photos/", leadsTo: `ashlar cp`},
		{tool: "aws", line: "cp cat.jpg s3://photos/", leadsTo: `ashlar://photos/`},
		{tool: "rclone", line: "copy cat.jpg remote:photos", leadsTo: `ashlar cp`},
		{tool: "mc", line: "pipe photos/piped", leadsTo: `ashlar put -`},
		{tool: "mc", line: "cp cat.jpg local/photos/", shows: `bucket local is new`},
	}},
	{"download or print an object", []guess{
		{tool: "mc", line: "cp photos/cat.jpg ./back.jpg", shows: `back.jpg +3 B`},
		{tool: "mc", line: "cat photos/cat.jpg", leadsTo: `ashlar get`},
		{tool: "restic", line: "dump latest cat.jpg", leadsTo: `ashlar get`},
		{tool: "rclone", line: "copyto remote:photos/cat.jpg back.jpg", leadsTo: `ashlar cp`},
	}},
	{"mirror a folder", []guess{
		{tool: "mc", line: "mirror site photos/site", leadsTo: `ashlar sync`},
		{tool: "aws", line: "s3 sync site s3://photos/site", leadsTo: `ashlar sync`},
		{tool: "aws", line: "sync ./site photos/site --dryrun", leadsTo: `--dry-run`},
		{tool: "rclone", line: "sync ./site photos/site --transfers 8", leadsTo: `--parallel`},
		{tool: "rclone", line: "sync ./site remote:photos/site", leadsTo: `ashlar://photos/site`},
	}},
	{"delete objects", []guess{
		{tool: "mc", line: "rm --recursive --force photos/old/", shows: `deleted 1 object`},
		{tool: "aws", line: "s3 rm s3://photos/cat.jpg", leadsTo: `ashlar rm`},
		{tool: "rclone", line: "purge remote:photos/old", leadsTo: `ashlar rm -r`},
		{tool: "rclone", line: "delete remote:photos/old", leadsTo: `ashlar rm`},
	}},
	{"delete a bucket", []guess{
		{tool: "mc", line: "rb --force local/photos", leadsTo: `ashlar bucket rm`},
		{tool: "aws", line: "s3 rb s3://photos", leadsTo: `ashlar bucket rm`},
		{tool: "garage", line: "bucket delete --yes photos", leadsTo: `ashlar bucket rm`},
	}},
	{"bring back a deleted object", []guess{
		{tool: "mc", line: "undo photos/gone.jpg", leadsTo: `ashlar undelete`},
		{tool: "restic", line: "restore latest --target back", leadsTo: `ashlar (undelete|import)`},
		{tool: "mc", line: "undelete photos/gone.jpg", leadsTo: `--trash`},
	}},
	{"share a link", []guess{
		{tool: "mc", line: "share download photos/cat.jpg", leadsTo: `ashlar share`},
		{tool: "mc", line: "share photos/cat.jpg --expire 2h", leadsTo: `--for`},
		{tool: "aws", line: "presign s3://photos/cat.jpg --expires-in 3600", leadsTo: `ashlar share`},
		{tool: "rclone", line: "link remote:photos/cat.jpg", leadsTo: `ashlar share`},
		{tool: "mc", line: "share photos/cat.jpg", shows: `X-Amz-Signature`},
	}},
	{"see what takes the space", []guess{
		{tool: "mc", line: "du photos", shows: `\d B`},
		{tool: "rclone", line: "size remote:photos", leadsTo: `ashlar du`},
		{tool: "restic", line: "stats", leadsTo: `ashlar du`},
		{tool: "aws", line: "ls photos --recursive --summarize", leadsTo: `ashlar du`},
		{tool: "garage", line: "bucket info photos", leadsTo: `ashlar bucket show`},
	}},
	{"create a key", []guess{
		{tool: "garage", line: "key create app", leadsTo: `--name`},
		{tool: "garage", line: "key new --name app", leadsTo: `ashlar key create`},
		{tool: "garage", line: "bucket allow --read --write photos --key app", leadsTo: `ashlar key set`},
		{tool: "garage", line: "bucket deny --write photos --key app", leadsTo: `ashlar key show.*--allow GRANT. replaces them all`},
		{tool: "mc", line: "admin accesskey create local", leadsTo: `ashlar key create`},
		{tool: "mc", line: "admin user add local ann secret", leadsTo: `ashlar (user|key create)`},
		{tool: "aws", line: "iam create-access-key", leadsTo: `ashlar key create`},
	}},
	{"end a key that has leaked", []guess{
		{tool: "garage", line: "key info webapp", leadsTo: `ashlar key show`},
		{tool: "garage", line: "key show webapp", shows: `name +webapp`},
		{tool: "garage", line: "key delete webapp", leadsTo: `ashlar key revoke`},
		{tool: "restic", line: "key remove webapp", leadsTo: `ashlar key revoke`},
		{tool: "aws", line: "iam delete-access-key --access-key-id ID", leadsTo: `ashlar key revoke`},
		{tool: "garage", line: "key rotate webapp", shows: `secret +ashlar_`},
		{tool: "garage", line: "key revoke webapp", shows: `revoked key ASHK`},
	}},
	{"keep versions, and limit a bucket", []guess{
		{tool: "mc", line: "version enable photos", leadsTo: `--versioning`},
		{tool: "aws", line: "s3api put-bucket-versioning --bucket photos", leadsTo: `--versioning`},
		{tool: "mc", line: "quota set photos --size 1GB", leadsTo: `--quota`},
		{tool: "garage", line: "bucket set-quotas photos --max-size 1GB", leadsTo: `--quota`},
	}},
	{"expire or find old objects", []guess{
		{tool: "mc", line: "ilm rule add photos --expire-days 30", leadsTo: `ashlar lifecycle set`},
		{tool: "restic", line: "bucket create yearly --trash 1y", shows: `trash +366d`},
		{tool: "rclone", line: "find photos --max-age 1y", leadsTo: `--newer-than`},
		{tool: "rclone", line: "find photos --newer-than 1y", shows: `cat.jpg`},
	}},
	{"back up", []guess{
		{tool: "restic", line: "backup", leadsTo: `ashlar export`},
		{tool: "restic", line: "backup site", leadsTo: `ashlar cp -r`},
		{tool: "restic", line: "snapshots", leadsTo: `ashlar snapshot list`},
		{tool: "garage", line: "cluster backup saved", shows: `ashlar export`},
	}},
	{"check the health", []guess{
		{tool: "garage", line: "status", shows: `All is well|BLOCKSERVER`},
		{tool: "mc", line: "admin info local", leadsTo: `ashlar status`},
		{tool: "mc", line: "ready local", leadsTo: `ashlar status`},
		{tool: "rclone", line: "about remote:", leadsTo: `ashlar status`},
		{tool: "restic", line: "check --read-data", leadsTo: `ashlar verify`},
		{tool: "garage", line: "repair --yes blocks", leadsTo: `ashlar (doctor|verify)`},
	}},
	{"add or remove a disk or a machine", []guess{
		{tool: "garage", line: "disk add new", leadsTo: `ashlar server`},
		{tool: "garage", line: "layout assign -z dc1 -c 1T 563e", leadsTo: `ashlar server`},
		{tool: "garage", line: "node connect 563e@host2:3901", leadsTo: `ashlar token create --machine`},
		{tool: "mc", line: "admin decommission start local data", leadsTo: `ashlar node drain`},
	}},
}
