package minioimport

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// realExport is from MinIO's release of January 2025.
const realExport = "testdata/old-iam-info.zip"

// files has contents by path.
type files map[string]string

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func realFiles(t testing.TB) files {
	z, err := zip.OpenReader(realExport)
	noError(t, err)
	defer z.Close()
	all := files{}
	for _, f := range z.File {
		content, err := fs.ReadFile(z, f.Name)
		noError(t, err)
		all[f.Name] = string(content)
	}
	return all
}

// export returns the files of an archive. Those that are not given, by their names without .json, are empty.
func export(given files) files {
	all := files{}
	for name := range strings.FieldsSeq("users policies groups svcaccts user_mappings group_mappings") {
		all["iam-assets/"+name+".json"] = "{}"
	}
	for name, content := range given {
		all["iam-assets/"+name+".json"] = content
	}
	return all
}

func (f files) with(more files) files {
	all := maps.Clone(f)
	maps.Copy(all, more)
	return all
}

func (f files) edited(edit func(name, content string) (string, string)) files {
	all := files{}
	for name, content := range f {
		if name, content = edit(name, content); name != "" {
			all[name] = content
		}
	}
	return all
}

func (f files) below(folder string) files {
	return f.edited(func(name, content string) (string, string) { return folder + name, content })
}

func (f files) zip(t testing.TB) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, name := range sortedNames(f) {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		noError(t, err)
		_, err = w.Write([]byte(f[name]))
		noError(t, err)
	}
	noError(t, z.Close())
	return b.Bytes()
}

func (f files) archive(t testing.TB) *Archive {
	t.Helper()
	a, err := Read(bytes.NewReader(f.zip(t)))
	noError(t, err)
	return a
}

// object returns a JSON object with n entries.
func object(n int, entry func(i int) string) string {
	entries := make([]string, n)
	for i := range entries {
		entries[i] = entry(i)
	}
	return "{" + strings.Join(entries, ",") + "}"
}

func TestArchivesAsPeopleKeepThem(t *testing.T) {
	want, err := Open(realExport)
	noError(t, err)
	if s := want.serviceAccounts["svc2"]; len(want.users) != 6 || s.SecretKey != "svc2-secret" || s.Expiration.Year() != 2027 || want.userPolicies["alice"].Policy != "home,readonly" {
		t.Fatalf("the export is read as %+v", want)
	}
	plain := realFiles(t)
	for name, f := range map[string]files{
		"unpacked":        plain,
		"in a top folder": plain.below("Backup März/old-iam-info/"),
		"by macOS":        plain.with(files{"__MACOSX/iam-assets/._users.json": "\x00\x05", "iam-assets/._users.json": "\x00", ".DS_Store": "x"}),
		"with notes":      plain.with(files{"notes.json": "[", "iam-assets/README.txt": "x", "old-iam-info.zip": "PK"}),
		"without folder":  plain.edited(func(name, content string) (string, string) { return filepath.Base(name), content }),
		"from an editor":  plain.edited(func(name, content string) (string, string) { return name, "\uFEFF" + content + "\r\n" }),
	} {
		folder := t.TempDir()
		for path, content := range f {
			noError(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, path)), 0o700))
			noError(t, os.WriteFile(filepath.Join(folder, path), []byte(content), 0o600))
		}
		if got, err := Open(folder); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("the folder %s is read differently: %v", name, err)
		}
		ofWindows := f.edited(func(name, content string) (string, string) { return strings.ReplaceAll(name, "/", `\`), content })
		if !reflect.DeepEqual(f.archive(t), want) || !reflect.DeepEqual(ofWindows.archive(t), want) {
			t.Errorf("the zip file %s is read differently", name)
		}
	}
}

func TestArchivesThatAreRefused(t *testing.T) {
	plain := realFiles(t)
	whole := plain.zip(t)
	users := func(content string) []byte { return export(files{"users": content}).zip(t) }
	withHeader := func(h zip.FileHeader) []byte {
		var b bytes.Buffer
		z := zip.NewWriter(&b)
		_, err := z.CreateRaw(&h)
		noError(t, cmp.Or(err, z.Close()))
		return b.Bytes()
	}
	empty := func(n int) files {
		all := files{}
		for i := range n {
			all[fmt.Sprint(i)] = ""
		}
		return all
	}
	for _, c := range []struct {
		packed []byte
		kind   protocol.Kind
		says   string
	}{
		{nil, protocol.InvalidArgument, "not a zip file"},
		{[]byte(plain["iam-assets/users.json"]), protocol.InvalidArgument, "not a zip file"},
		{whole[:len(whole)/2], protocol.InvalidArgument, "truncated"},
		{bytes.Replace(whole, []byte("svc1-secret"), []byte("svc1-hidden"), 1), protocol.InvalidArgument, "checksum"},
		{files{"docs/policy.json": "{}"}.zip(t), protocol.InvalidArgument, "not an IAM export"},
		{files{"old-iam-info.zip": string(whole)}.zip(t), protocol.InvalidArgument, "take that out"},
		{plain.below("a/").with(plain.below("b/")).zip(t), protocol.InvalidArgument, "name one export"},
		{plain.with(files{"iam-assets/Groups.json": "{}"}).zip(t), protocol.InvalidArgument, `"groups.json" twice`},
		{files{"users.json": "{}", "policies.json": "{}"}.zip(t), protocol.InvalidArgument, "has no groups.json"},
		{withHeader(zip.FileHeader{Name: "users.json", Flags: 1}), protocol.InvalidArgument, "has a password"},
		{users(""), protocol.InvalidArgument, "users.json in the archive is not one JSON object"},
		{users(`[]`), protocol.InvalidArgument, "not one JSON object"},
		{users(`{}{}`), protocol.InvalidArgument, "not one JSON object"},
		{users("{\n" + `"a": {"secretKey": hidden}}`), protocol.InvalidArgument, "in line 2"},
		{users(`{"a": {"secretKey": ["hidden"]}}`), protocol.InvalidArgument, `entry for "a"`},
		{users(`{"a": {}, "a": {}}`), protocol.InvalidArgument, `"a" twice`},
		{users("{\"a\": {\"secretKey\": \"hidden\xe4\"}}"), protocol.InvalidArgument, "not UTF-8"},
		{users("{\x00}\x00"), protocol.InvalidArgument, "not UTF-8"},
		{users(`{"a": ` + strings.Repeat("[", 1<<20)), protocol.InvalidArgument, "not one JSON object"},
		{withHeader(zip.FileHeader{Name: "users.json", UncompressedSize64: 1 << 40}), protocol.TooLarge, "128 MiB"},
		{empty(maxArchiveFiles + 1).zip(t), protocol.TooLarge, "1000 files"},
		{empty(25_000).zip(t), protocol.TooLarge, "1000 files"},
		{users(object(maxEntries+1, func(i int) string { return fmt.Sprintf(`"%d":{}`, i) })), protocol.TooLarge, "50000 entries"},
		{users(`{"a": "` + strings.Repeat("x", maxEntrySize) + `"}`), protocol.TooLarge, "remove that entry"},
		{export(files{"user_mappings": `{"a": {"policy": "` + strings.Repeat(",", maxReferences) + `"}}`}).zip(t), protocol.TooLarge, "attached policies"},
	} {
		_, err := Read(bytes.NewReader(c.packed))
		if err == nil || protocol.KindOf(err) != c.kind || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("got %v; want %s with %q", err, c.kind, c.says)
		}
	}
	if _, err := Open(filepath.Join(t.TempDir(), "missing")); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("a missing file: %v", err)
	}
}

// checkRead plans an archive that was read, or checks the kind of its refusal.
func checkRead(t *testing.T, packed []byte) {
	a, err := Read(bytes.NewReader(packed))
	if kind := protocol.KindOf(err); err != nil && kind != protocol.InvalidArgument && kind != protocol.TooLarge {
		t.Fatalf("the error has kind %s: %v", kind, err)
	} else if err != nil {
		return
	}
	names := map[nameHere]bool{}
	p := newPlan(a, Import{RootUser: "rootadmin"}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	for _, items := range [][]*item{p.policies, p.groups, p.users} {
		for _, x := range items {
			if names[nameOf(x.want)] {
				t.Fatalf("two are named %q", x.want.Name)
			}
			names[nameOf(x.want)] = true
		}
	}
}

func FuzzZip(f *testing.F) {
	packed, err := os.ReadFile(realExport)
	noError(f, err)
	f.Add(packed)
	f.Add(export(nil).zip(f))
	f.Fuzz(checkRead)
}

// FuzzEntries gets past the checksums of the zip file.
func FuzzEntries(f *testing.F) {
	r := func(name string) string { return realFiles(f)["iam-assets/"+name+".json"] }
	f.Add(r("users"), r("policies"), r("groups"), r("svcaccts"), r("user_mappings"))
	f.Add(`{"a":{"secretKey":"s"},"A":{}}`, `{"p":null}`, `{"a":{"members":["a"]}}`, `{"k":{"parent":"a","sessionPolicy":{"Version":"1"}}}`, `{"a":{"policy":"p"}}`)
	f.Fuzz(func(t *testing.T, users, policies, groups, serviceAccounts, mappings string) {
		checkRead(t, export(files{"users": users, "policies": policies, "groups": groups, "svcaccts": serviceAccounts, "user_mappings": mappings, "group_mappings": mappings}).zip(t))
	})
}
