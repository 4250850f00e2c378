package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// foreignCommands maps what users of other tools (aws, s3cmd, mc, rclone, restic and Garage) type after `ashlar` to a
// hint. It applies only to command lines that are refused, and the longest phrase wins.
var foreignCommands = map[string]string{
	"mb":                  makesBucket,
	"md":                  makesBucket,
	"mkdir":               makesBucket,
	"s3api create-bucket": makesBucket,
	"init":                "`ashlar server DIR` makes a store at its first start, and " + makesBucket,
	"rb":                  removesBucket,
	"rmdir":               removesBucket,
	"s3api delete-bucket": removesBucket,
	"lsd":                 listsBuckets,
	"buckets":             listsBuckets,
	"s3api list-buckets":  listsBuckets,

	"tree":       listsAll,
	"lsl":        listsAll,
	"lsf":        listsAll,
	"lsjson":     listsAll,
	"size":       showsSizes,
	"ncdu":       showsSizes,
	"stats":      showsSizes,
	"df":         showsSpace,
	"mirror":     "`ashlar sync SOURCE TARGET` copies what is new or has changed",
	"cat":        printsObject,
	"dump":       printsObject,
	"head":       "`ashlar get BUCKET/KEY - | head` prints the beginning of an object",
	"pipe":       storesInput,
	"rcat":       storesInput,
	"purge":      "`ashlar rm -r BUCKET/PREFIX` deletes everything below a prefix",
	"deletefile": "`ashlar rm BUCKET/KEY` deletes an object",
	"mount":      "Ashlar mounts nothing itself; point an S3 client such as rclone at the endpoint that `ashlar key create` prints",
	"s3api":      "the aws command works with Ashlar's S3 endpoint; `ashlar help all` lists the commands of Ashlar",

	"link":           sharesLink,
	"presign":        sharesLink,
	"signurl":        sharesLink,
	"share download": sharesLink,

	"trash restore": undeletes,
	"trash list":    listsTrash,
	"trash ls":      listsTrash,
	"restore": "`ashlar undelete BUCKET/KEY` brings back an object, `ashlar snapshot restore` a bucket as it was, " +
		"and `ashlar import TARGET` what `ashlar export` has saved",
	"backup": "`ashlar export TARGET` backs up the objects of this store, and `ashlar cp -r DIR BUCKET/PREFIX` stores local files in it; " +
		"`ashlar cluster backup` saves only the metadata",
	"snapshots": "`ashlar snapshot list BUCKET` lists the snapshots of a bucket, and `ashlar export runs TARGET` the runs of an export",
	"forget":    "`ashlar snapshot rm BUCKET NAME` deletes a snapshot",
	"prune":     "garbage is collected automatically; `ashlar gc status` shows the progress",

	"version enable":              setsVersioning,
	"versioning":                  setsVersioning,
	"s3api put-bucket-versioning": setsVersioning,
	"quota":                       setsQuota,
	"bucket set-quotas":           setsQuota,
	"anonymous":                   makesPublic,
	"s3api put-bucket-policy":     makesPublic,
	"bucket website":              "`ashlar bucket set BUCKET --website index=index.html` serves a bucket as a website",
	"ilm":                         setsLifecycle,
	"lifecycle add":               setsLifecycle,
	"retention":                   locks,
	"legalhold":                   locks,
	"event":                       "`ashlar webhook subscribe NAME BUCKET` sends the events of a bucket to a webhook",

	"s3api put-bucket-lifecycle-configuration": setsLifecycle,

	"key create":              makesKey,
	"key new":                 makesKey,
	"admin accesskey":         makesKey + ", and `ashlar key revoke NAME` ends one",
	"admin user svcacct":      makesKey,
	"iam create-access-key":   makesKey,
	"iam list-access-keys":    "`ashlar key list` lists the access keys",
	"iam delete-access-key":   "`ashlar key revoke NAME` ends an access key",
	"bucket allow":            changesKey,
	"bucket deny":             changesKey,
	"key allow":               changesKey,
	"key deny":                changesKey,
	"iam":                     managesUsers,
	"admin user":              managesUsers,
	"admin group":             managesUsers,
	"admin policy":            managesUsers,
	"policy attach":           "`ashlar user set NAME --attach POLICY` gives a user a policy",
	"alias":                   logsIn,
	"configure":               logsIn,
	"config create":           logsIn,
	"config host":             logsIn,
	"whoami":                  showsLogin,
	"sts get-caller-identity": showsLogin,

	"serve":         startsServer,
	"start":         startsServer,
	"admin":         showsHealth + "; `ashlar help all` lists all commands",
	"about":         showsHealth,
	"ping":          showsHealth,
	"ready":         showsHealth,
	"admin trace":   "`ashlar trace` prints requests as they are served",
	"log":           showsLogs,
	"logs":          showsLogs,
	"admin logs":    showsLogs,
	"history":       showsLogs,
	"check":         verifies,
	"repair":        verifies,
	"admin heal":    verifies,
	"disk add":      addsDisk,
	"layout assign": addsDisk,
	"node add":      addsMachine,
	"node connect":  addsMachine,
	"disk remove":   removesDisk,
	"disk rm":       removesDisk,
	"disk replace":  removesDisk,

	"admin decommission": removesDisk,
	"metaserver list":    listsMetaservers,
	"metaserver ls":      listsMetaservers,
	"metaserver status":  listsMetaservers,
	"blockserver list":   listsBlockservers,
	"blockserver ls":     listsBlockservers,
	"blockserver status": listsBlockservers,
}

const (
	makesBucket    = "`ashlar bucket create BUCKET` creates a bucket"
	removesBucket  = "`ashlar bucket rm BUCKET` deletes an empty bucket"
	listsBuckets   = "`ashlar ls` lists the buckets"
	showsSizes     = "`ashlar du BUCKET` shows the size of a bucket, `ashlar du --depth 1 BUCKET` that of its folders, and `ashlar ls -l -r BUCKET/PREFIX` that of each object"
	printsObject   = "`ashlar get BUCKET/KEY -` prints an object"
	storesInput    = "`ashlar put - BUCKET/KEY` stores standard input"
	listsAll       = "`ashlar ls -r BUCKET/PREFIX` lists all names below a prefix"
	sharesLink     = "`ashlar share BUCKET/KEY` prints a presigned URL, with which anybody can read the object"
	undeletes      = "`ashlar undelete BUCKET/KEY` brings back a deleted or overwritten object"
	listsTrash     = "`ashlar ls --deleted BUCKET` lists the trash"
	setsVersioning = "`ashlar bucket set BUCKET --versioning enabled` keeps the versions of objects"
	setsQuota      = "`ashlar bucket set BUCKET --quota 100GiB` limits the size of a bucket"
	makesPublic    = "`ashlar bucket set BUCKET --policy FILE` sets a bucket policy; public reading also needs a server with --allow-public"
	setsLifecycle  = "`ashlar lifecycle set BUCKET FILE` sets the rules by which objects expire"
	locks          = "`ashlar lock BUCKET/KEY` sets the retention or the legal hold of an object"
	makesKey       = "`ashlar key create --name NAME --allow all:BUCKET` creates an access key"
	changesKey     = "`ashlar key show NAME` lists a key's grants, and `ashlar key set NAME --allow GRANT` replaces them all; repeat --allow for each that stays"
	managesUsers   = "`ashlar user`, `ashlar group` and `ashlar policy` manage people, and " + makesKey
	logsIn         = "commands need no setup beside `ashlar server`; on other machines, `ashlar login` connects them to a cluster"
	startsServer   = "`ashlar server DIR` runs the store and its S3 endpoint"
	showsHealth    = "`ashlar status` shows the health and the usage of the cluster"
	showsLogs      = "`journalctl -u ashlar` or `docker logs` shows what a server has logged, `ashlar audit --since 12h` who has deleted or changed what, and `ashlar doctor --since 12h` what was wrong"
	verifies       = "repairs are automatic; `ashlar doctor` shows what is wrong, and `ashlar verify --read` checks the stored data"
	addsDisk       = "to add a disk, start `ashlar server` again with one more folder, or `ashlar blockserver` with one more --data"
	addsMachine    = "`ashlar token create --machine` prints the command that adds a machine"
	showsSpace     = "`ashlar status` shows the free space, `ashlar node list` that of each node, and `ashlar du` what the buckets use"
	showsLogin     = "`ashlar config view --resolved` shows in its rows tls-cert and use-key how commands log in, and `ashlar key show ID` what a key may do"
	removesDisk    = "`ashlar node drain N` moves the data off a disk that works, and `ashlar doctor` prints the steps for one that has failed"

	listsMetaservers  = "`ashlar member list` lists the metaservers"
	listsBlockservers = "`ashlar node list` lists the blockservers"
)

// foreignFlags maps flags of other tools to a hint, if no flag here means just the same. A key may begin with a command.
var foreignFlags = map[string]string{
	"server --port":       setsPort,
	"server --s3-port":    setsPort,
	"server --address":    setsPort,
	"server --data":       takesFolders,
	"server --data-dir":   takesFolders,
	"server --dir":        takesFolders,
	"bucket rm --force":   "only an empty bucket can be deleted; `ashlar ls -r BUCKET` shows what it has",
	"key create --bucket": makesKey,
	"--json":              "-o json prints results as JSON",
	"--endpoint-url":      logsIn,
	"--profile":           logsIn,
	"--repo":              logsIn,
	"--progress":          showsProgress,
	"-P":                  showsProgress,
	"--human-readable":    showsSizes,
	"--summarize":         showsSizes,
	"--acl":               makesPublic,
	"ls -R":               listsAll,
}

const (
	setsPort      = "`--s3-listen 127.0.0.1:9000` sets the address of S3, and --base-port moves all ports"
	takesFolders  = "the folders are arguments, as in `ashlar server /srv/disk1 /srv/disk2`"
	showsProgress = "a terminal shows the progress without a flag"
)

// pathWords returns the words that lead from `ashlar` to c.
func pathWords(c *cobra.Command) []string { return strings.Fields(c.CommandPath())[1:] }

// findCommandHint returns the hint for the words that follow c, or "".
func findCommandHint(c *cobra.Command, args []string) string {
	words := slices.Concat(pathWords(c), args)
	if len(words) > 1 && words[0] == "s3" { // as in `aws s3 ls`
		words = words[1:]
		if meant, err := findCommand(c.Root(), words[:1]); err == nil {
			return "`ashlar s3` runs a gateway; write `" + usageOf(meant) + "`"
		}
	}
	for n := len(words); n > 0; n-- {
		if hint := foreignCommands[strings.Join(words[:n], " ")]; hint != "" {
			return hint
		}
	}
	return ""
}

// findFlagHint returns the hint for an unknown flag of c, which includes its dashes, or "".
func findFlagHint(c *cobra.Command, flag string) string {
	return cmp.Or(foreignFlags[strings.Join(append(pathWords(c), flag), " ")], foreignFlags[flag])
}
