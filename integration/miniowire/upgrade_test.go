//go:build scenarios

package miniowire

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
)

// correction is a wrong result of the last release, with the words by which the changelog names it.
type correction struct {
	note     string
	isInMode func(role string) bool
	explains func(r request, old, now response) bool
}

// corrections begins empty after each release.
var corrections []correction

func TestChangelogListsCorrections(t *testing.T) {
	page, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range corrections {
		if !strings.Contains(string(page), c.note) {
			t.Errorf("the changelog lacks %q", c.note)
		}
	}
}

// TestUpgradeKeepsResults takes the last release as the oracle. Two stores of it get the same histories, and one is upgraded
// in the middle of them. What succeeds at the other must then give the same result, or be one of the corrections.
func TestUpgradeKeepsResults(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, role := range []string{"server", "minio"} {
		t.Run(role, func(t *testing.T) { compareWithRelease(t, role) })
	}
}

func compareWithRelease(t *testing.T, role string) {
	random := teller{chance.New(t)}
	o := &oracle{t: t, seen: map[string]int{}}
	var histories []*history
	for range tier.Pick(0, 8, 80) {
		histories = append(histories, random.tellOfApplications(), random.tellOfAnyNames())
	}
	for _, s := range random.tellAll() {
		histories = append(histories, random.cut(s.steps, random.IntN(len(s.steps))))
	}
	histories = append(histories, random.cut([]request{call("PUT", "/$BUCKET")}, 0))
	o.corrections = slices.DeleteFunc(slices.Clone(corrections), func(c correction) bool { return !c.isInMode(role) })

	binary := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	upgraded := server.NewMachine(t, binary, nil)
	oldAddress, address := startRole(server.NewMachine(t, binary, nil), role), startRole(upgraded, role)
	for i, h := range histories {
		bucket := fmt.Sprint("history-", i)
		h.old, h.upgraded = store{address: oldAddress, bucket: bucket}, store{address: address, bucket: bucket}
		o.play(h, h.before)
	}
	upgraded.Stop()
	upgraded.SetBinary(ashlar)
	address = startRole(upgraded, role)
	for _, h := range histories {
		h.upgraded.address = address
		o.play(h, h.after)
	}
	t.Logf("%d histories with %d compared results; corrections: %v", len(histories), o.compared, o.seen)
	for _, c := range o.corrections {
		if o.seen[c.note] == 0 {
			t.Errorf("the correction %q has not occurred", c.note)
		}
	}
}

// startRole starts `ashlar server` or `ashlar minio`, and returns the address of its gateway.
func startRole(m *server.Machine, role string) string {
	if role == "minio" {
		m.Env = append(m.Env, "MINIO_ROOT_USER="+keyID, "MINIO_ROOT_PASSWORD="+secret)
		m.LaunchRole("minio", "server", "data", "--address", "127.0.0.1:0", "-o", "json")
	} else {
		m.Env = append(m.Env, "ASHLAR_SERVER_ACCESS_KEY="+keyID, "ASHLAR_SERVER_SECRET_KEY="+secret)
		m.Launch("data")
	}
	return strings.TrimPrefix(m.Await().Endpoint, "http://")
}

type oracle struct {
	t           *testing.T
	corrections []correction
	seen        map[string]int
	compared    int
}

// play ends where the stores begin to differ.
func (o *oracle) play(h *history, steps []request) {
	for _, r := range steps {
		old, now := h.old.send(o.t, r), h.upgraded.send(o.t, r)
		isRead := r.method == http.MethodGet || r.method == http.MethodHead
		isMissing := old.status == http.StatusNotFound && isRead
		explains := func(c correction) bool { return c.explains(r, old, now) }
		isRefused := old.status >= http.StatusBadRequest && !isMissing
		if isRefused && !slices.ContainsFunc(o.corrections, explains) {
			if now.status < http.StatusBadRequest && !isRead {
				return // The new release takes more.
			}
			continue
		}
		o.compared++
		if isSameResult(old, now) {
			continue
		}
		at := slices.IndexFunc(o.corrections, explains)
		if at < 0 {
			o.t.Errorf("%s: %v\nnot upgraded: %d %q %.600s\nupgraded: %d %q %.600s", h.old.bucket, r, old.status, old.headers, old.body, now.status, now.headers, now.body)
			return
		}
		o.seen[o.corrections[at].note]++
	}
}

// ofStore matches the elements whose values differ from one store to the next.
var ofStore = regexp.MustCompile(`<(LastModified|Initiated|Location|\w*VersionId\w*|\w*UploadId\w*)>[^<]*`)

// isSameResult allows new headers, and any case in their names.
func isSameResult(old, now response) bool {
	if old.status != now.status || old.status >= http.StatusBadRequest {
		return old.status == now.status
	}
	for _, line := range old.headers {
		name, _ := cutHeader(line)
		if !strings.EqualFold(name, "x-amz-abort-date") && old.header(name) != now.header(name) {
			return false
		}
	}
	return ofStore.ReplaceAllString(old.body, "") == ofStore.ReplaceAllString(now.body, "")
}

// TestDoctorMergesSplitFolders lets 0.5 and 0.7 store names with leading slashes, each in its way, and then runs what doctor prints.
func TestDoctorMergesSplitFolders(t *testing.T) {
	tier.Need(t, tier.Full)
	folders := []string{"/laptop/", "//desktop/", "/home//phone/"}
	m, s := server.NewMachine(t, ashlar, nil), store{bucket: "backups"}
	send := func(r request) response { return s.send(t, r.signed(headerV4)) }
	for i, release := range []string{cluster.FifthRelease, cluster.SeventhRelease} {
		m.SetBinary(cluster.BuildReleased(t, t.Context(), release))
		s.address = startRole(m, "minio")
		send(call("PUT", "/$BUCKET"))
		for _, folder := range folders {
			send(put(pathOf(fmt.Sprint(folder, i))))
		}
		m.Stop()
	}
	m.SetBinary(ashlar)
	s.address = startRole(m, "minio")
	list := func(folder string) response { return send(call("GET", "/$BUCKET?prefix="+folder)) }
	for _, folder := range folders {
		if got := list(folder); got.status != http.StatusConflict {
			t.Errorf("the split folder %s gets %d %s", folder, got.status, got.body)
		}
	}
	for i := range folders {
		said, _ := m.Try("doctor")
		commands := regexp.MustCompile(`snapshot create [\w-]+|mv -r [\w/]+ [\w/]+`).FindAllString(said, -1)
		if len(commands) != 2 {
			t.Fatalf("doctor must name a snapshot and a folder: %s", said)
		}
		m.Run(strings.Fields(fmt.Sprint(commands[0], " round", i))...)
		m.Run(strings.Fields(commands[1])...)
	}
	if said, _ := m.Try("doctor"); strings.Contains(said, "slash") {
		t.Errorf("doctor still says: %s", said)
	}
	for _, folder := range folders {
		for _, name := range []string{folder + "0", folder + "1"} {
			if !strings.Contains(list(folder).body, "<Key>"+name+"<") || send(call("GET", pathOf(name))).body != content {
				t.Errorf("%s is not listed, or not readable", name)
			}
		}
	}
}
