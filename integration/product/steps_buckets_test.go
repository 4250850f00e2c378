//go:build scenarios

package product

import (
	"fmt"
	"net/http"
	"strings"
)

var bucketSteps = []step{
	{name: "create-bucket", weight: 8, run: createBucket},
	{name: "delete-bucket", weight: 1, run: deleteBucket},
	{name: "restore-bucket", weight: 8, run: restoreBucket},
	{name: "versioning", weight: 4, run: setVersioning},
	{name: "default-retention", weight: 2, run: setDefaultRetention},
	{name: "policy", weight: 2, run: setPolicy},
	{name: "settings", weight: 3, run: setOtherSetting},
	{name: "expire", weight: 1, most: 1, run: expireFolder},
}

// sharedFolder is what a policy lets the other tenant read.
const sharedFolder = "pub/"

func (b *bucket) shares(name string) bool {
	return b.settings["policy"] != "" && strings.HasPrefix(name, sharedFolder)
}

// configure sets a setting through S3, or deletes it if document is empty.
func (s *site) configure(b *bucket, setting, document string) {
	q := request{key: b.owner, method: "PUT", path: b.name, query: setting, body: []byte(document)}
	if document == "" {
		q.method = "DELETE"
	}
	s.change(q)
	s.w.note("    %s", describeDocument(q.body))
	b.set(setting, describeDocument(q.body))
}

// emptyTrashOfDeleted frees a name for another owner. Several deleted buckets may have had it.
func (s *site) emptyTrashOfDeleted(name string) {
	s.w.await(func() string {
		if r := s.run("trash", "empty", name); strings.Contains(r.complaints, "repeat this command") {
			return r.String()
		}
		return ""
	})
}

// createBucket may take the name of a deleted bucket, also that of the other tenant.
func createBucket(w *world) bool {
	s, b := w.active, w.newBucket(pick(w, bucketNames...), pick(w, tenants...))
	if s.buckets[b.name] != nil {
		return false
	}
	if former, ok := s.deleted[b.name]; ok && former.owner != b.owner {
		s.emptyTrashOfDeleted(b.name)
	}
	delete(s.deleted, b.name)
	q := request{key: b.owner, method: "PUT", path: b.name}
	if w.oneIn(3) {
		q.header = []string{"X-Amz-Bucket-Object-Lock-Enabled", "true"}
		b.set("object-lock", "ObjectLockEnabled=Enabled")
		b.set("versioning", "Status="+enabled)
	}
	s.change(q)
	if !b.hasObjectLock() && w.oneIn(2) {
		s.setVersioning(b, enabled)
	}
	s.buckets[b.name] = b
	s.prepare(b)
	return true
}

// prepare is the operator's part of a new bucket.
func (s *site) prepare(b *bucket) {
	trash, code := "off", "off"
	if b.hasTrash = !s.w.oneIn(4); b.hasTrash {
		trash = "7d"
	}
	if s.fitsCode() && s.w.oneIn(2) {
		code = "2+1"
	}
	settings := []string{"--feed", "7d", "--trash", trash, "--code", code}
	if code != "off" && s.w.oneIn(2) {
		settings = append(settings, "--code-writes", "on")
	}
	// A fork and a promoted bucket have objects, and a name may have a trash. On the last release, the bucket is empty.
	if !s.runsLastRelease {
		settings = append(settings, acceptLess, "--accept-no-undo")
	}
	s.run(append([]string{"bucket", "set", b.name}, settings...)...)
}

func isDeletable(b *bucket) bool {
	for _, v := range b.all {
		if v.isLocked() {
			return false
		}
	}
	return true
}

// deletedBucket is a bucket as it was at a moment before it was emptied and deleted.
type deletedBucket struct {
	*bucket
	moment string
}

func deleteBucket(w *world) bool {
	s, b := w.active, w.pickBucket(isDeletable)
	if b == nil {
		return false
	}
	s.deleteSnapshots(b)
	s.deleted[b.name] = deletedBucket{b, decode[struct{ Version string }](w, s.run("status")).Version}
	s.deleteBucket(b)
	return true
}

// restoreBucket brings a deleted bucket back from its trash, with its settings and all versions.
func restoreBucket(w *world) bool {
	s := w.active
	b, ok := s.deleted[pick(w, bucketNames...)]
	if !ok || !b.hasTrash || len(b.currents()) == 0 {
		return false
	}
	s.run("snapshot", "restore", b.name, b.moment)
	delete(s.deleted, b.name)
	s.buckets[b.name], b.born = b.bucket, w.next()
	s.check(b.bucket, everything)
	return true
}

func (s *site) deleteSnapshots(b *bucket) {
	for _, listed := range decode[struct{ Snapshots []struct{ Name string } }](s.w, s.run("snapshot", "list", b.name)).Snapshots {
		s.run("snapshot", "rm", b.name, listed.Name)
	}
	b.snapshots = nil
}

// deleteBucket empties a bucket first, as S3 clients do.
func (s *site) deleteBucket(b *bucket) {
	for name, v := range b.all {
		s.change(located{v, b, name}.request("DELETE", ""))
	}
	s.change(request{key: b.owner, method: "DELETE", path: b.name})
	s.buckets[b.name] = nil
	if s.observe(operator, b.name, everything) != nil {
		s.w.fail("%s still has the bucket %s", s.name, b.name)
	}
}

func (s *site) setVersioning(b *bucket, state string) {
	s.configure(b, "versioning", "<VersioningConfiguration><Status>"+state+"</Status></VersioningConfiguration>")
}

func setVersioning(w *world) bool {
	b := w.pickBucket(func(b *bucket) bool { return !b.hasObjectLock() })
	switch {
	case b == nil:
	case b.versioning() == enabled:
		w.active.setVersioning(b, suspended)
	default:
		w.active.setVersioning(b, enabled)
	}
	return b != nil
}

func setDefaultRetention(w *world) bool {
	b := w.pickBucket((*bucket).hasObjectLock)
	if b == nil {
		return false
	}
	rule := ""
	if mode := pick(w, governance, compliance); mode != valueOf(b.settings["object-lock"], "Mode") {
		rule = "<Rule><DefaultRetention><Mode>" + mode + "</Mode><Days>1</Days></DefaultRetention></Rule>"
	}
	w.active.configure(b, "object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+rule+"</ObjectLockConfiguration>")
	return true
}

// setPolicy shares a folder with the other tenant, or ends that.
func setPolicy(w *world) bool {
	b := w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	policy := ""
	if b.settings["policy"] == "" {
		policy = fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:root"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::%s*"}]}`,
			otherTenant(b.owner), b.path(sharedFolder))
	}
	w.active.configure(b, "policy", policy)
	return true
}

func lifecycleOf(prefix, expiration string) string {
	return "<LifecycleConfiguration><Rule><ID>rule</ID><Status>Enabled</Status><Filter><Prefix>" + prefix + "</Prefix></Filter><Expiration>" + expiration + "</Expiration></Rule></LifecycleConfiguration>"
}

// setOtherSetting changes a setting that no other step depends on.
func setOtherSetting(w *world) bool {
	b := w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	n, setting := w.next(), pick(w, "cors", "lifecycle", "tagging")
	document := map[string]string{
		"cors":      fmt.Sprintf("<CORSConfiguration><CORSRule><AllowedOrigin>https://%d.example</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>", n),
		"lifecycle": lifecycleOf("tmp/", fmt.Sprintf("<Days>%d</Days>", n)),
		"tagging":   string(tagging(fmt.Sprint(n))),
	}[setting]
	if b.settings[setting] != "" && w.oneIn(2) {
		document = ""
	}
	w.active.configure(b, setting, document)
	return true
}

// expireFolder sets a lifecycle rule with a date in the past, and removes it when it has done its work.
func expireFolder(w *world) bool {
	v, ok := w.pickVersion(func(v located) bool { return v.isCurrent() && strings.Contains(v.name, "/") })
	if !ok {
		return false
	}
	s, b, folder := w.active, v.b, v.name[:strings.Index(v.name, "/")+1]
	s.configure(b, "lifecycle", lifecycleOf(folder, "<Date>2020-01-01T00:00:00Z</Date>"))
	for _, base := range baseNames {
		if b.current(folder+base) == nil {
			continue
		}
		w.await(func() string {
			if s.read(request{key: b.owner, method: "HEAD", path: b.path(folder + base)}).Status != http.StatusNotFound {
				return fmt.Sprintf("%q has not expired", b.path(folder+base))
			}
			return ""
		})
		b.delete(folder + base)
	}
	s.configure(b, "lifecycle", "")
	return true
}
