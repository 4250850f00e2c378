//go:build scenarios

package server

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
)

// With --code auto, the buckets of the first start and those of S3 clients code their writes. A setup file can say otherwise.
func TestCodeAuto(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	setup := "buckets:\n  copies: {code: off}\n  later: {code-writes: off}\n  wide: {code: 8+2, code-writes: on}\n"
	must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte(setup), 0o600))
	if said := m.Refused("a", "--code", "4"); !strings.Contains(said, "--code must be auto, off, or") {
		t.Error(said)
	}
	started := m.Start("a", "b", "c", "d", "e", "f", "--code", "auto", "--buckets", "first", "--setup", "setup.yaml", "--cache", "0")
	gateway := m.S3(started, started.Key())
	send := func(method, path string, body []byte) []byte {
		answer, err := gateway.Do(t.Context(), s3test.Request{Method: method, Path: path, Body: body})
		if must(t, err); answer.Status != http.StatusOK {
			t.Fatalf("%s %s: %s", method, path, answer.Body)
		}
		return answer.Body
	}
	send(http.MethodPut, "/second", nil)
	for bucket, want := range map[string][2]bool{"first": {true, true}, "second": {true, true}, "wide": {true, true}, "later": {true, false}, "copies": {}} {
		shown := m.Run("bucket", "show", bucket)
		if got := [2]bool{strings.Contains(shown, "+2: "), strings.Contains(shown, "code writes")}; got != want {
			t.Errorf("want a code, and for writes: %v\n%s", want, shown)
		}
	}
	content := randomBytes(8 << 20)
	send(http.MethodPut, "/second/object", content)
	if status := m.Run("status"); !strings.Contains(status, "auto for new buckets") || !strings.Contains(status, "8.0 MiB in ") && !strings.Contains(status, "8 MiB in ") {
		t.Error(status)
	}
	if !bytes.Equal(send(http.MethodGet, "/second/object", nil), content) {
		t.Error("the object has other bytes")
	}
	m.Run("put", "setup.yaml", "implicit")
	const advice = "bucket set implicit --code auto --code-writes on"
	show := func() string {
		out, err := m.Command("bucket", "show", "implicit").CombinedOutput()
		must(t, err)
		return string(out)
	}
	if status, shown := m.Run("status"), show(); !strings.Contains(status, "gets copies") || !strings.Contains(shown, advice) {
		t.Error(status, shown)
	}
	m.Run(strings.Fields(advice)...)
	if shown := show(); !strings.Contains(shown, "+2: ") || strings.Contains(shown, advice) {
		t.Error(shown)
	}
	m.Run("cluster", "set", "--code", "off")
	send(http.MethodPut, "/third", nil)
	if shown := m.Run("bucket", "show", "third"); strings.Contains(shown, "code") {
		t.Error(shown)
	}
	if status := m.Run("status"); strings.Contains(status, "new buckets") {
		t.Error(status)
	}
}
