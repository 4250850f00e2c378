//go:build scenarios

package product

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
)

var siteSteps = []step{
	{name: "replicate", weight: 6, run: func(w *world) bool { return w.catchUp(w.oneIn(3)) }},
	{name: "replicate-weakly", weight: 1, run: replicateWeakly},
	{name: "carry-keys", weight: 2, most: 1, run: carryKeys},
	{name: "mend-copy", weight: 1, most: 1, run: mendCopy},
	{name: "fail-over", weight: 1, most: 2, run: failOver},
}

// lastStep ends each seed, so that all it has done must reach the other site.
var lastStep = step{name: "fail-over", run: failOver}

// replicatorKey is the one that docs/operate/second-site.md makes.
const replicatorKey = "replicator"

// These keys may not read all that a copy needs.
const (
	oneOwnerKey     = "one-owner"
	lockBlindKey    = "lock-blind"
	lockBlindPolicy = `policy: {Version: "2012-10-17", Statement: [{Effect: Allow, Resource: ["arn:aws:s3:::*", ` +
		`"arn:aws:s3:::ledger", "arn:aws:s3:::ledger/*", "arn:aws:s3:::notes", "arn:aws:s3:::notes/*", "arn:aws:s3:::photos", "arn:aws:s3:::photos/*", "arn:aws:s3:::ashlar.s3/*"], ` +
		`Action: ["s3:ListAllMyBuckets", "s3:ListBucket*", "s3:GetBucket*", "s3:GetLifecycleConfiguration", "s3:GetObject", "s3:GetObjectVersion", "s3:GetObject*Tagging", "s3:GetObject*Acl"]}]}`
)

// replication is the model of what lies between the sites.
type replication struct {
	// fullKey may read all that a copy needs. With replicatorKey, the tenants' keys are replicated too.
	fullKey string
	// rejoin is the version that the last promotion has printed. mustRejoin is true until a run has used it.
	rejoin     string
	mustRejoin bool
	// rejoinLags is true if some bucket was behind at that promotion, and has held the version back for all.
	rejoinLags bool
	// carried has the source's buckets as they were at the last run, if that had nothing to report about them.
	carried map[string]*bucket
	// reinserted has the versions that came back from the trash under their id. Newer ones may be at the target already.
	reinserted map[identity]bool
	// reported has the versions in which the sites differ for good, as a run has reported.
	reported map[identity]bool
	// kept has the buckets of which a run has said that only the target has them.
	kept map[string]bool
	// readWeakly has the copies that no complete run has seen since one with a weak key.
	readWeakly map[copyAt]bool
	loggedIn   map[*site]bool
	// restored has the sites that have begun a new generation. keysLag is true if the last run has therefore left out the keys.
	restored map[*site]bool
	keysLag  bool
}

type copyAt struct {
	site   *site
	bucket string
}

func newReplication() replication {
	return replication{
		fullKey: operator, carried: map[string]*bucket{}, reinserted: map[identity]bool{}, reported: map[identity]bool{},
		kept: map[string]bool{}, readWeakly: map[copyAt]bool{}, loggedIn: map[*site]bool{}, restored: map[*site]bool{},
	}
}

// fromOther returns the flags with which a command reads the other site.
func (s *site) fromOther(key string) []string {
	w, other := s.w, s.w.active
	if s == other {
		other = w.standby
	}
	if !w.loggedIn[s] {
		host, port, err := net.SplitHostPort(other.started.Endpoints[0])
		w.must(err)
		number, err := strconv.Atoi(port)
		w.must(err)
		const adminPortOffset = 30
		token := decode[struct{ Token string }](w, other.run("token", "create", "--role", "client")).Token
		s.run("login", net.JoinHostPort(host, strconv.Itoa(number+adminPortOffset)), "--role", "client", "--token", token, "--save", "other.pem")
		w.loggedIn[s] = true
	}
	return []string{"--from-login", "other.pem", "--from-key", key + ".key"}
}

// carryKeys changes to the key of the manual, with which the tenants' keys are replicated too.
func carryKeys(w *world) bool {
	for _, s := range []*site{w.active, w.standby} {
		s.run("key", "import", s.writeKey(replicatorKey), "--allow", "replicate", "--allow", "secrets")
	}
	w.fullKey = replicatorKey
	return true
}

// mendCopy loses blocks at the standby that the source has too. A comparison must bring them.
func mendCopy(w *world) bool {
	if w.pickBucket(func(b *bucket) bool { return len(b.findOriginals()) > 0 }) == nil {
		return false
	}
	w.catchUp(false)
	var contents [][]byte
	for _, name := range bucketNames {
		source, copy := w.active.buckets[name], w.standby.buckets[name]
		for name, v := range source.all {
			if content := w.originals[v.Content]; content != nil && copy.find(source.identify(name, v)) != nil {
				contents = append(contents, content)
			}
		}
	}
	w.standby.loseContents(contents)
	w.replicate(w.fullKey, "--compare")
	return true
}

func replicateWeakly(w *world) bool {
	if w.mustRejoin {
		return false
	}
	w.replicate(pick(w, oneOwnerKey, lockBlindKey))
	return true
}

// catchUp replicates with a key that may read all. If the run reports something, it does what the manual says.
func (w *world) catchUp(purges bool) bool {
	var flags []string
	if purges || w.mustRejoin {
		flags = []string{"--purge"}
	}
	if w.mustRejoin {
		flags = append(flags, "--rejoin", w.rejoin)
	}
	named := w.replicate(w.fullKey, flags...)
	if w.mustRejoin = false; !w.keysLag && !slices.ContainsFunc(named, func(name string) bool { return w.active.buckets[name] != nil }) {
		return true
	}
	flags = []string{"--compare", "--start-over", "--purge", "--overwrite"}
	if w.rejoin != "" {
		flags = append(flags, "--rejoin", w.rejoin)
	}
	for _, name := range named {
		if _, isInTrash := w.standby.deleted[name]; isInTrash {
			w.standby.emptyTrashOfDeleted(name)
			delete(w.standby.deleted, name)
		}
		if source, copy := w.active.buckets[name], w.standby.buckets[name]; source != nil && copy != nil && source.owner != copy.owner {
			w.replicate(w.fullKey, flags...) // It must refuse that one.
			w.standby.run("bucket", "set", name, "--owner", source.owner)
			copy = w.standby.buckets[name]
			copy.owner = source.owner
		}
	}
	w.replicate(w.fullKey, flags...)
	return true
}

// failOver follows docs/operate/second-site.md. The next one is the way back.
func failOver(w *world) bool {
	if w.pickBucket(anyBucket) == nil {
		return false
	}
	w.catchUp(true)
	old, s, isDown := w.active, w.standby, w.oneIn(3)
	if b, name := w.pickBucket(anyBucket), pick(w, objectNames...); isDown {
		// This write never reaches the other site. It stays, or is a conflict.
		old.put(b, name, inlineBytes)
		old.checkChanges()
		w.reported[b.identify(name, b.current(name))] = true
		w.note("%s: killed", old.name)
		old.machine.Kill()
	}
	rejoin := s.promote()
	if w.fullKey != replicatorKey && w.rejoin == "" {
		s.run("apply", s.writeSetup(true), "--overwrite")
	}
	w.active, w.standby, w.rejoin, w.mustRejoin = s, old, rejoin, true
	w.rejoinLags = false
	for _, name := range bucketNames {
		if b := s.buckets[name]; b != nil {
			w.rejoinLags = w.rejoinLags || w.carried[name] == nil
			s.takeOver(b, w.carried[name])
		}
	}
	clear(w.carried)
	clear(w.kept)
	if s.checkAll(); isDown {
		old.restart()
	}
	return true
}

// promote returns the version for the way back. It may fail only for settings that a weak key could not read,
// and for buckets that the last run has reported.
func (s *site) promote() (rejoin string) {
	w, r := s.w, s.try("replicate", "promote", "--all", "--accept-wider-access")
	// Identities that are newer than the version of the rejoin look like this site's own.
	if w.rejoinLags && strings.Contains(r.out, "this cluster has its own") {
		r = s.try("replicate", "promote", "--all", "--overwrite", "--accept-wider-access")
	}
	promoted := decode[struct {
		Rejoin     []struct{ Version string }
		Promotions []struct {
			Bucket, Incomplete string
			Failed             []struct{ Why string }
		}
	}](w, r)
	incomplete := 0
	for _, p := range promoted.Promotions {
		for _, setting := range p.Failed {
			if !w.readWeakly[copyAt{s, p.Bucket}] || !strings.Contains(setting.Why, "could not read") {
				w.fail("the model knows no cause for the failure of %s: %v", p.Bucket, r)
			}
		}
		if p.Incomplete != "" && w.carried[p.Bucket] != nil && !w.explainsKeptAccess(p.Incomplete) {
			w.fail("the last run has not reported %s, and the promotion does: %v", p.Bucket, r)
		}
		incomplete += min(len(p.Failed)+len(p.Incomplete), 1)
	}
	isCounted := r.exit == exitPartial && strings.Contains(r.complaints, fmt.Sprintf(`"%d of `, incomplete))
	if (r.exit != 0 || incomplete > 0) && !isCounted {
		w.fail("%d buckets are incomplete, and the command has ended with %v", incomplete, r)
	}
	if len(promoted.Rejoin) != 1 {
		w.fail("promote names no single version for the way back: %+v", promoted)
	}
	return promoted.Rejoin[0].Version
}

// takeOver gives the model of a promoted bucket what clients had at the source. Without a source, the last run has
// reported the bucket, and the operator looks at it.
func (s *site) takeOver(b, source *bucket) {
	if source == nil {
		s.run("bucket", "set", b.name, "--owner", b.owner, "--policy", "none")
		source = s.observe(b.owner, b.name, everything)
	}
	settings := maps.Clone(source.settings)
	for _, name := range lastingSettings(source, b) {
		settings[name] = b.settings[name]
	}
	b.owner, b.settings = source.owner, settings
	s.prepare(b)
}
