//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestAuditAfterAFlood(t *testing.T) {
	m := newMachines(t, "host")[0]
	t.Parallel()
	started := m.Start("disk", "--listen", m.Address, "--trusted-proxies", "0.0.0.0/0")
	m.Run("bucket", "create", "photos")
	m.Run("gc", "set", "--audit-rows", "20")
	m.Run("key", "create", "--name", "laptop", "--allow", "all:photos", "--save", "key")
	id, secret, _ := strings.Cut(strings.TrimSpace(readFile(t, m.Dir+"/key")), ":")
	thief := m.S3(started, s3.OneKey{ID: id, Secret: secret})
	for _, method := range []string{http.MethodPut, http.MethodDelete} {
		for i := range 100 {
			q := s3test.Request{Method: method, Path: fmt.Sprint("/photos/2026/", i), Header: http.Header{"X-Forwarded-For": {"192.0.2.77"}}}
			resp, err := thief.Do(t.Context(), q)
			if err != nil || resp.Status >= 300 {
				t.Fatal(resp, err)
			}
		}
	}
	m.Run("key", "revoke", "laptop")

	first := strings.Split(m.Run("audit", "--who", "laptop", "--object", "photos/2026/", "--since", "1h"), "\n")[1]
	expect(t, first, "photos/2026/0 of", "more objects in photos/2026/", "with the key "+id+" (laptop); from 192.0.2.77 via ")
	all := m.Run("audit")
	expect(t, all, "key "+id+" (laptop)", "bucket-created")
	if strings.Contains(all, "1970-") || strings.Contains(all, " - ") {
		t.Errorf("a row has no time:\n%s", all)
	}
}

type pastFinding struct {
	Code  string
	Began int64 `json:"began_unix_ms"`
	Ended int64 `json:"ended_unix_ms"`
}

func awaitPastFinding(m *Machine, code string, hasEnded bool) (found pastFinding) {
	m.t.Helper()
	wait.Until(m.t, fmt.Sprintf("the history has %s, ended: %t", code, hasEnded), func() bool {
		var history struct{ Findings []pastFinding }
		text, _ := m.Try("doctor", "--since", "1h", "-o", "json")
		_ = json.Unmarshal([]byte(text), &history)
		at := slices.IndexFunc(history.Findings, func(f pastFinding) bool { return f.Code == code && (f.Ended != 0) == hasEnded })
		if at >= 0 {
			found = history.Findings[at]
		}
		return at >= 0
	})
	return found
}

// TestDoctorRemembers uses single roles. A finding begins under one leader and ends under another.
func TestDoctorRemembers(t *testing.T) {
	b := newAccessBed(t)
	for _, m := range []*Machine{b.two, b.three} {
		b.start(m, b.joinFlags(b.one)...)
	}
	awaitRoles(b.operator, "- - -")
	b.elect(b.one)
	b.three.Kill()
	began := awaitPastFinding(b.operator, "metaserver-silent", false)

	b.one.Kill()
	b.two.Kill()
	for _, m := range []*Machine{b.one, b.two, b.three} {
		b.start(m)
	}
	b.elect(b.two)
	if ended := awaitPastFinding(b.operator, "metaserver-silent", true); ended.Began != began.Began || ended.Ended <= ended.Began {
		t.Errorf("the finding was %+v, and is %+v", began, ended)
	}
	t.Log(b.operator.Run("doctor", "--since", "1h"))
	awaitPastFinding(b.operator, "unobserved", true)
}
