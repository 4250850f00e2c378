package apply

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/ashlar/ashlar/protocol"
)

const hush = "hush-hush-hush-hush"

func lookUp(name string) (string, bool) {
	value, ok := map[string]string{"APP_SECRET_KEY": hush, "APP_ID": "app", "OTHER_SECRET": "another-secret-of-app", "WITH_LINE_END": hush + "\n"}[name]
	return value, ok
}

func parse(text string) (*Setup, error) {
	return Parse("setup.yaml", strings.NewReader(text), Surroundings{Env: lookUp})
}

// describe prints all that a Setup asks for.
func describe(s *Setup) string {
	var parts []string
	for _, w := range s.cluster {
		parts = append(parts, w.name+" "+w.text)
	}
	for _, b := range s.buckets {
		parts = append(parts, "bucket "+b.name)
		for _, w := range b.settings {
			parts = append(parts, w.name+" "+w.text)
		}
	}
	for _, k := range s.keys {
		parts = append(parts, fmt.Sprintf("key %s %s:%s %d", k.name, k.id, string(k.secret), len(k.grants)))
	}
	return strings.Join(parts, "|")
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\uFEFF" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// TestWaysToWrite: the same file, as people and their editors save it.
func TestWaysToWrite(t *testing.T) {
	const plain = "buckets:\n  2024:\n    trash: 7d\n    tags:\n      no: 010\n  null:\n    trash: off\n"
	const want = "bucket 2024|trash 7d|tags no=010|bucket null|trash off"
	for what, text := range map[string]string{
		"plain":           plain,
		"BOM":             "\uFEFF" + plain,
		"CRLF":            strings.ReplaceAll(plain, "\n", "\r\n"),
		"CR":              strings.ReplaceAll(plain, "\n", "\r"),
		"UTF-16":          inUTF16(binary.LittleEndian, strings.ReplaceAll(plain, "\n", "\r\n")),
		"UTF-16BE":        inUTF16(binary.BigEndian, plain),
		"empty documents": "---\n# nothing\n---\n" + plain + "---\n",
		"empty sections":  "keys:\ncluster: {}\n" + plain,
		"JSON":            `{"buckets": {"2024": {"trash": "1w", "tags": {"no": "010"}}, "null": {"trash": "off"}}}`,
		"anchors":         "x-usual: &usual\n  trash: &week 7d\nbuckets:\n  2024: {trash: *week, tags: {no: 010}}\n  null:\n    <<: [*usual]\n    trash: off\n",
		"merge":           "x-usual: &usual\n  trash: 7d\nbuckets:\n  2024: {<<: *usual, tags: {no: 010}}\n  null: {trash: off}\n",
	} {
		if s, err := parse(text); err != nil {
			t.Errorf("%s: %v", what, err)
		} else if got := describe(s); got != want {
			t.Errorf("%s: %s", what, got)
		}
	}
	if s, err := parse("buckets: [1e3, true, 0x10]"); err != nil || describe(s) != "bucket 1e3|bucket true|bucket 0x10" {
		t.Errorf("a list of names: %v", err)
	}
}

func TestMistakes(t *testing.T) {
	const bucket, key = "buckets:\n  docs:\n    ", "keys:\n  app:\n    allow: all:*\n    "
	bomb := "x-0: &a0 [a, a, a, a, a, a, a, a]\n"
	for i := range 12 {
		bomb += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 8))
	}
	many := "buckets:\n"
	for i := range maxEntries + 1 {
		many += fmt.Sprintf("  bucket%d:\n", i)
	}
	for text, want := range map[string]string{
		"":                         "the file is empty",
		"# only a comment\n":       "the file is empty",
		hush:                       "line 1: top level: expected indented lines",
		"bukets:\n":                `line 1: top level: unknown field "bukets"; did you mean buckets?`,
		"buckets:\n---\nkeys:\n":   "line 2: more than one document",
		"```yaml\nbuckets:\n```\n": "line 1: ``` is Markdown",
		"cluster:\n  gc-grace: 1h\n  copies:\u00a01\n  quorum: 1": "line 3: a no-break space",
		"buckets:\n\tdocs:\n":            "line 2: begins with a tab",
		"buckets:\n\u00a0\u00a0docs:\n":  "line 2: begins with a no-break space",
		"buckets:\n  docs:\n  docs:\n":   `line 3: buckets: "docs" is on line 2 already`,
		"buckets: [docs, docs]":          "is on line 1 already",
		"buckets:\n  no:\n":              "line 2: buckets: bucket name \"no\" must be 3 to 63 characters",
		"buckets:\n  Docs:\n":            "line 2: buckets: bucket name \"Docs\" must contain only lower-case",
		"buckets:\n  ashlar.s3:\n":       "is reserved for Ashlar",
		"buckets:\n  - name: docs\n":     "line 2: buckets: a list can have only names",
		"buckets:\n  docs:\n  trash: 7d": "line 3: buckets: trash is a setting; indent it",
		"buckets: &a\n  <<: *a\n":        "with its aliases expanded",
		bomb:                             "with its aliases expanded",
		many:                             "at most 1000",
		strings.Repeat("#", 1<<20+1):     "larger than",
		bucket + "trahs: 7d":             `line 3: docs: unknown field "trahs"; did you mean trash?`,
		bucket + "replication_factor: 2": "did you mean copies?",
		bucket + "trash:7d":              "line 3: docs: expected indented lines",
		bucket + "trash: 7":              `line 3: trash: expected a time or off: "7" has no unit`,
		bucket + "trash:":                "line 3: trash: the value is missing",
		bucket + "trash: [7d]":           "line 3: trash: expected one value",
		bucket + "trash: !env KEEP":      "has no meaning here",
		bucket + "copies: 9":             "line 3: copies: expected a number from 1 to 5",
		bucket + "tags:":                 "write {} to remove",
		bucket + "acl: public":           "did you mean public-read?",
		bucket + "cors: [{origins: a.example, methods: GET}]": "must look like https://",
		bucket + "cors: [{methods: GET}]":                     "a CORS rule needs origins and methods",
		bucket + "block-public-access: 2":                     "expected true or false",
		"cluster:\n  gc-grace: -1h":                           "line 2: gc-grace: expected a time from 0s",
		"cluster: {copies: 1, quorum: 2}":                     "line 1: quorum: the write quorum cannot be above",
		"keys:\n  app:\n":                                     "line 2: app: a key needs allow",
		"keys: {a: {allow: [read,list:b]}}":                   "put a grant with a comma in quotes",
		key + "secret: " + hush:                               "line 4: app: a secret does not belong in this file",
		key + "secret-env: " + hush:                           "line 4: secret-env: no environment variable has this name",
		key + "secret-env: NOT_SET":                           "NOT_SET is not set",
		key + "secret-env: APP_SECRET_KEY":                    "line 2: app: a key with a secret needs id",
		key + "secret-file: missing":                          "line 4: secret-file: open missing",
		key + "id: ${APP_ID}":                                 "write id-env",
		key + "id: a b":                                       "no space",
		key + "id: a\n    id-env: APP_ID":                     "line 5: id-env: another field already sets this",

		key + "id: a\n    secret-env: WITH_LINE_END":              "without line breaks",
		key + "id: a\n  again: {allow: admin, id: a}":             `line 5: keys: "again" has the same id as "app"`,
		bucket + "cors: [{origins: '*', methods: get}]":           "a CORS rule must be GET",
		bucket + "cors:\n    - {origins: 'a, b', methods: GET}":   "line 4: origins: \"a, b\" has a space",
		bucket + "acl: public-read\n    block-public-access: yes": "line 3: acl: public-read has no effect",
	} {
		_, err := parse(text)
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "setup.yaml: ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%.80q: %v; want %s", text, err, want)
		}
	}
}

// TestSources: secrets come from files beside the file, and the flags of a server add to it.
func TestSources(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"setup.yaml": "buckets: {docs: {copies: 2}}\nkeys:\n  a: {allow: admin, id-env: APP_ID, secret-file: secret}\n  b: {allow: admin, key-file: minio.env}\n",
		"secret":     "\uFEFF" + hush + "\r\n",
		"minio.env":  "MINIO_ROOT_USER=minioadmin\nMINIO_ROOT_PASSWORD=minioadmin\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file, keyFile := filepath.Join(dir, "setup.yaml"), filepath.Join(dir, "minio.env")
	const fromFile = "key a app:" + hush + " 1|key b minioadmin:minioadmin 1"
	for _, c := range []struct {
		from Sources
		want string
	}{
		{Sources{}, ""},
		{Sources{KeyFile: keyFile}, "key first key minioadmin:minioadmin 1"},
		{Sources{File: file, KeyFile: keyFile, Buckets: []string{"docs", " logs", "logs", ""}}, "bucket docs|copies 2|bucket logs|" + fromFile},
		{Sources{File: file, AccessKey: "app", SecretKey: "other"}, "invalid-argument: --setup: the key app has another secret"},
		{Sources{AccessKey: "app"}, "invalid-argument: set both"},
		{Sources{AccessKey: "app", SecretKey: hush, KeyFile: keyFile}, "invalid-argument: give the first key either"},
		{Sources{Buckets: []string{"A"}}, "invalid-argument: --buckets: "},
	} {
		c.from.Env = lookUp
		s, err := Load(c.from)
		if want, fails := strings.CutPrefix(c.want, "invalid-argument: "); fails {
			if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), want) {
				t.Errorf("%v; want %s", err, want)
			}
		} else if err != nil || describe(s) != want || s.HasKey() != (want != "") {
			t.Errorf("%v; want %s", err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("x-a: &a {trash: 7d}\nbuckets: {docs: {<<: *a, tags: {a: b}, cors: [{origins: a, methods: GET, max-age: 1h}]}}\ncluster: {copies: 2}")
	f.Add("keys: {a: {allow: [admin], id: a, secret-env: APP_SECRET_KEY, expires: 1d}}")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "file") {
			t.Skip("it would read files of this machine")
		}
		if _, err := parse(text); err != nil && protocol.KindOf(err) != protocol.InvalidArgument {
			t.Error(err)
		}
	})
}
