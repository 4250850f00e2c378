package access

import (
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Verbs is a bit set of an access key's permissions. The bit values are persisted.
type Verbs uint32

// The permissions that a grant can give.
const (
	// Read is for the content and the metadata of objects.
	Read Verbs = 1 << iota
	// Write is for creating and overwriting objects.
	Write
	// Delete allows deleting objects, including those in the trash.
	Delete
	// List allows listing object names.
	List
	// Admin allows everything, including managing the cluster and its access keys.
	Admin
	// Purge is for deleting a version of an object by its id, or a snapshot.
	Purge
	// Retain is for the retention and the legal hold of objects.
	Retain
	// Bypass overrides retention in governance mode.
	Bypass
	// Configure is for the policy, versioning, object lock and lifecycle rules of a bucket.
	Configure
	// History is for listing and reading versions, which List and Read also allow. Only History allows point-in-time
	// reads.
	History
	// Gateway is for an S3 gateway, which acts for its clients.
	Gateway
	// Replicate lets a replication site read and list the buckets of all tenants.
	Replicate
	// Secrets lets a replication site read the secrets of access keys, so that it can replicate the keys too.
	Secrets
	// Identity is for the users, groups, roles and named policies of the key's owner, and for the keys of its users. It
	// is a grant of its own.
	Identity

	// OfSite has the permissions for replication to another site.
	OfSite = Replicate | Secrets
	// OfCluster has the cluster-wide permissions. Each forms a grant by itself, with no other permission and no bucket.
	OfCluster = Admin | Gateway | OfSite
	// All has the four basic permissions on objects.
	All = Read | Write | Delete | List
	// Special has the permissions that "all" does not include, so a grant must name them explicitly.
	Special = Purge | Retain | Bypass | Configure | History
)

// verbNames has the name of each verb, in the order in which they are printed.
var verbNames = []struct {
	verb Verbs
	name string
}{
	{Read, "read"},
	{Write, "write"},
	{Delete, "delete"},
	{List, "list"},
	{Admin, "admin"},
	{Purge, "purge"},
	{Retain, "retain"},
	{Bypass, "bypass"},
	{Configure, "configure"},
	{History, "history"},
	{Gateway, "gateway"},
	{Replicate, "replicate"},
	{Secrets, "secrets"},
	{Identity, "identity"},
}

// String returns the names of the verbs, for example "read,list".
func (v Verbs) String() string {
	var names []string
	if v&All == All {
		names, v = []string{"all"}, v&^All
	}
	for _, n := range verbNames {
		if v&n.verb != 0 {
			names = append(names, n.name)
		}
	}
	return strings.Join(names, ",")
}

// standAlone reports whether v is a single permission that takes no bucket: Identity, or one of OfCluster.
func (v Verbs) standAlone() bool { return v&(OfCluster|Identity) != 0 && v&(v-1) == 0 }

// parseVerbs reads the names of verbs, or "all".
func parseVerbs(text string) (v Verbs, err error) {
	for name := range strings.SplitSeq(text, ",") {
		one := Verbs(0)
		if name == "all" {
			one = All
		}
		for _, n := range verbNames {
			if n.name == name {
				one = n.verb
			}
		}
		if one == 0 {
			return 0, protocol.Errorf(protocol.InvalidArgument,
				"unknown permission %s; it must be read, write, delete, list, all, admin, purge, retain, bypass, configure, history, identity, gateway, replicate or secrets",
				protocol.Quote(name))
		}
		v |= one
	}
	return v, nil
}

// Grant gives permissions on the objects that match a bucket and a prefix.
type Grant struct {
	Verbs Verbs
	// Bucket is one bucket, or empty for all.
	Bucket string
	// Prefix is what the names of the objects begin with.
	Prefix string
	// IsPlace adds one object to a prefix that ends with a slash: the one that is named like this folder.
	IsPlace bool
	// IsStarred says that the prefix was asked for with a star. Up to release 0.9, every grant had a bare prefix without one.
	IsStarred bool
}

// WithPath returns g for a path in its bucket. "a" is the object a and the folder a/, "a/" only that folder, and "a*" all
// names that begin with a.
func (g Grant) WithPath(path string) Grant {
	g.Prefix, g.IsStarred = strings.CutSuffix(path, "*")
	g.IsPlace = !g.IsStarred && !isFolder(path)
	if g.IsPlace {
		g.Prefix += "/"
	}
	return g
}

func isFolder(prefix string) bool { return prefix == "" || strings.HasSuffix(prefix, "/") }

// Path returns the text that WithPath reads.
func (g Grant) Path() string {
	switch {
	case g.IsPlace:
		return strings.TrimSuffix(g.Prefix, "/")
	case g.IsStarred || !isFolder(g.Prefix):
		return g.Prefix + "*"
	}
	return g.Prefix
}

// HasName reports whether the path of g covers the object with this name.
func (g Grant) HasName(name string) bool {
	return strings.HasPrefix(name, g.Prefix) || g.IsPlace && name == g.Path()
}

// hasNamesOf reports whether g covers the object of q, or all names with its prefix.
func (g Grant) hasNamesOf(q Request) bool {
	isOneObject := q.Action.IsOnObject() && !q.IsPrefix
	return q.IsAnyName || strings.HasPrefix(q.Name, g.Prefix) || isOneObject && g.HasName(q.Name)
}

// encloses reports whether g covers all buckets and names that other covers.
func (g Grant) encloses(other Grant) bool {
	switch {
	case g.Bucket != "" && g.Bucket != other.Bucket:
		return false
	case !other.IsPlace:
		return strings.HasPrefix(other.Prefix, g.Prefix)
	}
	return strings.HasPrefix(other.Path(), g.Prefix) || g.IsPlace && g.Prefix == other.Prefix
}

// everyBucket stands for all buckets in the text of a grant.
const everyBucket = "*"

// ParseGrant reads VERBS:BUCKET, VERBS:BUCKET/PATH, VERBS:* for all buckets, identity, or one of OfCluster. Verbs are
// separated by commas, and PATH is as for [Grant.WithPath].
func ParseGrant(text string) (g Grant, err error) {
	verbs, place, placed := strings.Cut(text, ":")
	if g.Verbs, err = parseVerbs(strings.ToLower(verbs)); err != nil {
		return Grant{}, err
	}
	if !placed && g.Verbs&(OfSite|Identity) == 0 && !g.Verbs.standAlone() {
		return Grant{}, protocol.Errorf(protocol.InvalidArgument, "grant %s must name a bucket; write %s:BUCKET, %s:BUCKET/FOLDER, or %s:* for all buckets",
			protocol.Quote(text), verbs, verbs, verbs)
	}
	if placed && place != everyBucket {
		bucket, path, _ := strings.Cut(place, "/")
		g = Grant{Verbs: g.Verbs, Bucket: bucket}.WithPath(path)
		if g.Bucket == "" {
			return Grant{}, protocol.Errorf(protocol.InvalidArgument, "grant %s must name a bucket", protocol.Quote(text))
		}
	}
	return g, g.Check()
}

// Check returns InvalidArgument unless the grant is valid.
func (g Grant) Check() error {
	switch {
	case g.Verbs == 0 || g.Verbs&^(All|Special|OfCluster|Identity) != 0:
		return protocol.Errorf(protocol.InvalidArgument, "a grant must have one or more known verbs, not %#x", uint32(g.Verbs))
	case g.Verbs&Admin != 0 && g != Grant{Verbs: Admin}:
		return protocol.Errorf(protocol.InvalidArgument, "admin allows everything in all buckets, so it must not be combined with another verb or a bucket")
	case g.Verbs&Gateway != 0 && g != Grant{Verbs: Gateway}:
		return protocol.Errorf(protocol.InvalidArgument, "the grant gateway must not be combined with another verb or a bucket")
	case g.Verbs&Identity != 0 && g != Grant{Verbs: Identity}:
		return protocol.Errorf(protocol.InvalidArgument, "the grant identity must not be combined with another verb or a bucket")
	case g.Verbs&OfSite != 0 && (!g.Verbs.standAlone() || g.Bucket != ""):
		return protocol.Errorf(protocol.InvalidArgument, "the grants replicate and secrets must not be combined with another verb or a bucket")
	case g.Verbs&Configure != 0 && g.Prefix != "":
		return protocol.Errorf(protocol.InvalidArgument, "configure applies to a whole bucket, so its grant must not have the prefix %s",
			protocol.Quote(g.Path()))
	case g.Bucket == "" && g.Prefix != "":
		return protocol.Errorf(protocol.InvalidArgument, "a grant with the prefix %s must name a bucket", protocol.Quote(g.Path()))
	case g.IsPlace && (g.IsStarred || !strings.HasSuffix(g.Prefix, "/")):
		return protocol.Errorf(protocol.InvalidArgument, "the prefix of a grant for a folder must end with a slash, unlike %s", protocol.Quote(g.Prefix))
	case g.Bucket == "":
		return nil
	}
	if err := protocol.CheckBucket(g.Bucket); err != nil {
		return err
	}
	if err := protocol.CheckPrefix(g.Prefix); err != nil {
		return err
	}
	return protocol.CheckPlainText("the prefix of a grant", g.Prefix)
}

// String returns the text that ParseGrant reads as g.
func (g Grant) String() string {
	switch {
	case g.Verbs.standAlone():
		return g.Verbs.String()
	case g.Bucket == "":
		return g.Verbs.String() + ":" + everyBucket
	case g.Path() == "":
		return g.Verbs.String() + ":" + g.Bucket
	}
	return g.Verbs.String() + ":" + g.Bucket + "/" + g.Path()
}

// Need is the access that a request requires: one verb on one object, on all objects with a prefix, or on all buckets.
// [Admin] has no bucket or name.
type Need struct {
	Verb   Verbs
	Bucket string
	// Name is the name of an object, or a prefix. A grant for a prefix also covers every longer prefix that begins with
	// it.
	Name string
}

// String describes the need for people, for example "read docs/a.txt".
func (n Need) String() string {
	switch {
	case n.Verb == Admin:
		return "change the cluster or read how it works"
	case n.Bucket == "":
		return n.Verb.String() + " in all buckets"
	}
	return n.Verb.String() + " " + protocol.Quote(n.Bucket+"/"+n.Name)
}

// Grants is everything that a key may do.
type Grants []Grant

// Allow reports whether one grant allows all of the need.
func (gs Grants) Allow(n Need) bool {
	for _, g := range gs {
		if g.Verbs == Admin {
			return true
		}
		if n.Verb != 0 && n.Verb&^g.Verbs == 0 && (g.Bucket == "" || g.Bucket == n.Bucket && strings.HasPrefix(n.Name, g.Prefix)) {
			return true
		}
	}
	return false
}

// Cover reports whether the grants allow all that g allows.
func (gs Grants) Cover(g Grant) bool {
	return gs.AllowSomewhere(Admin) || gs.include(g)
}

// include is Cover, but takes admin for a verb like any other.
func (gs Grants) include(g Grant) bool {
	missing := g.Verbs
	for _, own := range gs {
		if own.encloses(g) {
			missing &^= own.Verbs
		}
	}
	return missing == 0
}

// AllowSomewhere reports whether a grant allows the verb for any object at all.
func (gs Grants) AllowSomewhere(verb Verbs) bool {
	for _, g := range gs {
		if g.Verbs == Admin || g.Verbs&verb != 0 {
			return true
		}
	}
	return false
}
