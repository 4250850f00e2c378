//go:build scenarios

package rights

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// minioUser is a model of MinIO's decisions, for the statements of drawPlain.
type minioUser struct {
	name       string
	disabled   bool
	statements []object
}

func (u minioUser) allows(q request) bool {
	if q.action == "DeleteSnapshot" { // it destroys objects of any name
		return !slices.ContainsFunc(objects, func(name string) bool { return !u.allows(request{q.who, "DeleteObject", q.bucket, name}) })
	}
	// In MinIO, the plain actions cover earlier versions.
	action := cmp.Or(map[string]string{"ReadPast": "GetObject", "ListPast": "ListBucket", "DeleteObjectVersion": "DeleteObject"}[q.action], q.action)
	matches := func(patterns any, text string) bool {
		return slices.ContainsFunc(patterns.([]string), func(p string) bool {
			return regexp.MustCompile("^" + strings.NewReplacer("*", ".*", "?", ".", "${aws:username}", u.name).Replace(p) + "$").MatchString(text)
		})
	}
	has := func(effect string) bool {
		return slices.ContainsFunc(u.statements, func(s object) bool {
			return s["Effect"] == effect && matches(s["Action"], "s3:"+action) && matches(s["Resource"], strings.TrimSuffix("arn:aws:s3:::"+q.bucket+"/"+q.name, "/"))
		})
	}
	return !u.disabled && has(allow) && !has(deny)
}

// drawArchive writes an export of MinIO. It returns its users and service accounts, and the most that they may do.
func (w *world) drawArchive(dir string) (principals []principal, most rights) {
	files := map[string]object{"policies": {}, "users": {}, "groups": {}, "user_mappings": {}, "group_mappings": {}, "svcaccts": {}, "stsuser_mappings": {}}
	draw := func() []object {
		return []object{w.drawPlain(allow, w.drawBucket()), w.drawPlain(deny, w.drawBucket())}
	}
	attach := func(mappings, to, policy string) []object {
		statements := draw()
		files["policies"][policy], files[mappings][to] = object{"Version": "2012-10-17", "Statement": statements}, object{"policy": policy}
		return statements
	}
	status := map[bool]string{false: "enabled", true: "disabled"}
	const secret = "the-secret-of-a-minio-user"
	most = rights{}
	for i := range 20 {
		name, group, policy := fmt.Sprint("user", i), fmt.Sprint("group", i), fmt.Sprint("policy", i)
		switch i { // Some names are taken here.
		case 0:
			name = "ann"
		case 1:
			group = "staff"
		case 2:
			policy = "shared"
		}
		u := minioUser{name, w.rand.IntN(10) == 0, attach("user_mappings", name, policy)}
		files["users"][name] = object{"secretKey": secret, "status": status[u.disabled]}
		if i%2 == 1 {
			disabled := w.rand.IntN(5) == 0
			files["groups"][group] = object{"version": 1, "status": status[disabled], "members": []string{name}}
			u.statements, u.disabled = append(u.statements, attach("group_mappings", group, "of-"+group)...), u.disabled || disabled
		}
		add := func(id string, limit minioUser) {
			principals = append(principals, principal{name: "imported " + id, credentials: credentials{ID: id, Secret: secret}})
			for _, q := range listRequests("imported "+id, buckets[:1]) {
				most[q] = u.allows(q) && limit.allows(q)
			}
		}
		if add(name, u); i%4 == 0 {
			id, limit := "app-"+name, minioUser{name: name, statements: draw()}
			files["svcaccts"][id] = object{
				"parent": name, "accessKey": id, "secretKey": secret, "status": "on",
				"claims": object{"sa-policy": "embedded-policy"}, "sessionPolicy": object{"Version": "2012-10-17", "Statement": limit.statements},
			}
			add(id, limit)
		}
	}
	// This user must arrive.
	files["users"]["reader"], files["user_mappings"]["reader"] = object{"secretKey": secret, "status": "enabled"}, object{"policy": "reading"}
	files["policies"]["reading"] = object{"Version": "2012-10-17", "Statement": []object{idleAllow}}
	for name, content := range files {
		w.write(dir+"/"+name+".json", toJSON(content))
	}
	w.t.Log(toJSON(files))
	return principals, most
}

func TestImportGivesNoMoreThanMinIO(t *testing.T) {
	inWorlds(t, func(w *world) {
		// What a bucket's own policy shares is not given by the import.
		for _, bucket := range buckets {
			w.must(w.sdk.SetBucketPolicy(w.t.Context(), bucket, ""))
			// It stands for one of MinIO's buckets.
			_, err := w.sdk.MoveCursor(w.t.Context(), bucket, client.CursorMove{Name: protocol.ImportCursor + "old", Value: []byte("{}")})
			w.must(err)
		}
		imported, most := w.drawArchive("iam-assets")
		w.expectNoGain(w.observeAt(w.site), func() string {
			out, err := w.Try("import", "--identities", "iam-assets") // It reports the names that are taken.
			w.t.Log(out, err)
			return "the import"
		})
		w.Run("key", "can", "reader", "read", "unused/1")
		got := w.observe(imported, nil, buckets)
		w.t.Logf("%d requests of imported keys succeed", len(got))
		w.expectNone("MinIO has refused", got.beyond(most))
	})
}
