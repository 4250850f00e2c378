package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// maxNamed is how many objects or hashes the summary of an audit record lists.
const maxNamed = 3

// Subject returns what a row is about and who has sent it, in a few words.
func (r Audit) Subject() string {
	parts := []string{r.About(time.Local)}
	if r.Actor != nil {
		parts = append(parts, "by "+text.SafeName(r.Actor.Text()))
	}
	id := r.SenderKey()
	switch {
	case r.ForAnonymous:
		parts = append(parts, "without a key")
	case r.ForLocalKey != "": // The gateway chooses this text, so it must not look like a key of the cluster.
		parts = append(parts, "with the local key "+text.QuoteIfNeeded(id))
	case id != "":
		parts = append(parts, "with the key "+nameKey(id, r.ByKeyName))
	}
	isRelayed := r.ForAnonymous || r.ForKey != "" || r.ClientFrom != "" && id != ""
	if r.ByCertificate != "" && !isRelayed {
		parts = append(parts, "with the certificate "+text.SafeName(r.ByCertificate))
	}
	parts = append(parts, r.Origin())
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

// SenderKey returns the id of the key that the client has used, never that of its gateway. For an STS session, it is the
// key that began the session, if any.
func (r Audit) SenderKey() string {
	switch {
	case r.ForAnonymous, r.ForLocalKey != "":
		return r.ForLocalKey
	case r.Actor != nil && r.Actor.Key != "":
		return r.Actor.Key
	}
	return cmp.Or(r.ForKey, r.ByKey)
}

// Origin says where the request came from, or is "".
func (r Audit) Origin() string {
	switch {
	case r.From == "":
		return ""
	case r.ClientFrom != "":
		return "from " + r.ClientFrom + " via " + r.From
	case r.ForKey != "", r.ForAnonymous, r.ForLocalKey != "":
		return "via a gateway at " + r.From
	}
	return "from " + r.From
}

func nameKey(id, name string) string {
	if name == "" {
		return text.SafeName(id)
	}
	return text.SafeName(id) + " (" + text.SafeName(name) + ")"
}

// About is Subject without the sender. It writes times in zone.
func (r Audit) About(zone *time.Location) string {
	var parts []string
	switch {
	case len(r.Objects) > 0:
		var names []string
		for _, o := range r.Objects {
			names = append(names, text.SafeName(r.Bucket+"/"+o.Name)+" of "+o.Version+IDText(o.VersionID))
		}
		parts = append(parts, listSome(names, "objects"))
	case r.Bucket != "" && (strings.HasPrefix(r.Kind, "bucket-") || r.Kind == "webhook-gap" || strings.HasPrefix(r.Kind, "snapshot-")):
		parts = append(parts, text.SafeName(r.Bucket))
	case r.ToBucket != "" && r.Kind != "restore":
		parts = append(parts, text.SafeName(r.Bucket+"/"+r.Prefix)+" to "+text.SafeName(r.ToBucket+"/"+r.ToPrefix))
	case r.Bucket != "":
		parts = append(parts, text.SafeName(r.Bucket+"/"+r.Prefix))
	}
	if x := r.Identity; x != nil {
		parts = append(parts, text.SafeName(x.Text()))
	} else if r.Kind == "sessions-revoked" {
		parts = append(parts, "all sessions")
	}
	if len(r.Hashes) > 0 {
		parts = append(parts, listSome(blockNames(r), "blocks"))
	}
	if r.Upload != "" {
		parts = append(parts, "upload "+r.Upload)
	}
	if r.Kind == "remove-node" {
		parts = append(parts, fmt.Sprintf("node %d", r.Nodes[0]))
		if r.AcceptLoss { // Giving up a disk or a machine forces the removal, also if no object needs the node.
			parts = append(parts, fmt.Sprintf("forced, %d of its blocks had at most a write quorum of copies", r.CriticalBlocks))
		}
	}
	if r.Kind == "node-stopped" || r.Kind == "node-added" {
		parts = append(parts, fmt.Sprintf("node %d", r.Nodes[0]))
	}
	for _, s := range r.Settings {
		parts = append(parts, s.Text())
	}
	changesFirst := !strings.HasPrefix(r.Kind, "key-")
	if changesFirst {
		parts = append(parts, r.describeChanges()...)
	}
	if slices.ContainsFunc(r.Objects, func(o AuditObject) bool { return o.Bypassed }) {
		parts = append(parts, "governance bypassed")
	}
	if r.Rule != "" {
		parts = append(parts, "by the rule "+text.SafeName(r.Rule))
	}
	if r.Kind == "layout" {
		parts = append(parts, nodeChanges(r.Changes))
	}
	switch {
	case r.Token != "":
		parts = append(parts, "certificate "+r.Key+" of the role "+text.SafeName(r.Role)+" for the token "+r.Token)
	case r.Role != "":
		parts = append(parts, "token "+r.Key+" of the role "+text.SafeName(r.Role))
	case r.Kind == "metaserver-added", r.Kind == "metaserver-removed":
		parts = append(parts, "metaserver "+text.SafeName(r.Key))
	case r.Key != "":
		parts = append(parts, "key "+nameKey(r.Key, r.KeyName))
	}
	if !changesFirst {
		parts = append(parts, r.describeChanges()...)
	}
	if r.Address != "" {
		parts = append(parts, "at "+text.SafeName(r.Address))
	}
	if r.Undone != nil {
		parts = append(parts, "undoes the changes of "+SenderText(r.Undone))
	}
	if r.Upto != "" && r.ToBucket != "" {
		parts = append(parts, "as of "+describeMoment(r.Upto, zone))
	} else if r.Upto != "" {
		parts = append(parts, "up to "+r.Upto)
	}
	if len(r.Causes) > 0 {
		parts = append(parts, "by "+listSome(r.Causes, "versions"))
	}
	if o := r.Omitted; o != nil {
		more := text.Count(o.Count, "more row")
		if len(r.Objects) > 0 {
			more = text.Count(o.Count, "more object") + " in " + text.SafeName(r.Bucket+"/"+o.Prefix)
		}
		parts = append(parts, "then "+more+" until "+text.Time(time.UnixMilli(o.UntilUnixMs).In(zone))+", dropped from the log")
	}
	return strings.Join(parts, "; ")
}

// describeChanges returns r.Changed, with a unit for the values that count bytes.
func (r Audit) describeChanges() (changes []string) {
	for _, changed := range r.Changed {
		name, value, _ := strings.Cut(changed, " ")
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case err == nil && name == "quota":
			changed = "quota " + QuotaText(n)
		case err == nil && name == "bandwidth":
			changed = "bandwidth " + QuotaText(n) + "/s"
		}
		changes = append(changes, text.SafeName(changed))
	}
	return changes
}

// PutFirst moves the objects that a filter has asked for to the front, because About names only a few. wanted is a name,
// or a folder with its slash.
func (r *Audit) PutFirst(wanted string) {
	var matching, others []AuditObject
	for _, o := range r.Objects {
		isInFolder := strings.HasSuffix(wanted, "/") && strings.HasPrefix(o.Name, wanted)
		if o.Name == wanted || isInFolder {
			matching = append(matching, o)
		} else {
			others = append(others, o)
		}
	}
	r.Objects = append(matching, others...)
}

// describeMoment writes a version that stands for a time as that time.
func describeMoment(version string, zone *time.Location) string {
	v, _ := protocol.ParseVersion(version)
	if t, ok := pointintime.Parse(v); ok {
		return text.Time(time.Unix(t.Second, 0).In(zone))
	}
	return version
}

// nodeChanges says what a change of the layout did to nodes.
func nodeChanges(changes []Change) string {
	if len(changes) == 0 {
		return "balanced"
	}
	var names []string
	for _, c := range changes {
		names = append(names, fmt.Sprintf("%s node %d", c.Kind, c.Node))
	}
	return listSome(names, "changes")
}

func blockNames(r Audit) (names []string) {
	for i, h := range r.Hashes {
		name := h[:16]
		if i < len(r.Nodes) {
			name += fmt.Sprintf(" on node %d", r.Nodes[i])
		}
		names = append(names, name)
	}
	return names
}

func listSome(names []string, what string) string {
	if len(names) <= maxNamed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more %s", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed, what)
}

// IDText returns the S3 version id, if any, as a suffix for a log version.
func IDText(id string) string {
	if id == "" {
		return ""
	}
	return " (id " + id + ")"
}
