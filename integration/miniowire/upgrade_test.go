//go:build scenarios

package miniowire

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/s3/slashes"
)

// correction is a wrong result of a release that upgrade.md lists, by the bold words with which its note begins.
type correction struct {
	// release is the last one with the wrong result.
	release  string
	note     string
	isInMode func(role string) bool
	explains func(r request, old, now response, sendToOld func(request) response) bool
}

var corrections = []correction{
	{
		release: cluster.EighthRelease, note: "A repeated `CreateBucket`", isInMode: func(role string) bool { return role == "server" },
		explains: func(r request, old, now response, _ func(request) response) bool {
			return r.target == "/$BUCKET" && old.meaning() == "BucketAlreadyOwnedByYou" && now.status == http.StatusOK
		},
	},
	{
		release: cluster.SeventhRelease, note: "A body that is not the operation's document", isInMode: func(string) bool { return true },
		explains: func(r request, _, now response, _ func(request) response) bool {
			return r.body == notXML && now.meaning() == "MalformedXML"
		},
	},
	{
		release: cluster.SeventhRelease, note: slashPrefix, isInMode: func(role string) bool { return role == "minio" },
		explains: func(r request, old, now response, sendToOld func(request) response) bool {
			_, rawQuery, _ := strings.Cut(r.target, "?")
			query, _ := url.ParseQuery(rawQuery)
			prefix := query.Get("prefix")
			wasEmpty := !strings.Contains(old.body, "<Key>") && !strings.Contains(old.body, "<CommonPrefixes>")
			if strings.Trim(prefix, "/") == "" {
				return prefix != "" && wasEmpty && now.meaning() == "InvalidArgument"
			}
			var listed document
			if !slashes.IsLong(prefix) || !wasEmpty || xml.Unmarshal([]byte(now.body), &listed) != nil {
				return false
			}
			// It must have what the old release lists under the short prefix.
			query.Set("prefix", slashes.Shorten(prefix))
			want := sendToOld(call("GET", "/$BUCKET?"+query.Encode()).signed(headerV4))
			var stored document
			if xml.Unmarshal([]byte(want.body), &stored) != nil {
				return false
			}
			return slices.Equal(listed.namesAfter(prefix), stored.namesAfter(slashes.Shorten(prefix))) && now.status == http.StatusOK
		},
	},
}

func (d document) namesAfter(prefix string) (names []string) {
	for _, e := range slices.Concat(d.Contents, d.Version, d.CommonPrefixes) {
		names = append(names, strings.TrimPrefix(e.Key+e.Prefix, prefix))
	}
	return names
}

func TestManualListsCorrections(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/upgrade.md")
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{cluster.SeventhRelease: "0.7", cluster.EighthRelease: "0.8"}
	for _, c := range corrections {
		_, notes, _ := strings.Cut(string(page), "\n### From "+versions[c.release]+" ")
		notes, _, _ = strings.Cut(notes, "\n#")
		if !strings.Contains(notes, "- **"+c.note) {
			t.Errorf("the upgrade notes from %s lack %q", versions[c.release], c.note)
		}
	}
}

// TestUpgradeKeepsResults takes a release as the oracle. Two stores of it get the same histories, and one is upgraded in
// the middle of them. What succeeds at the other must then give the same result, or be one of the corrections.
func TestUpgradeKeepsResults(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, release := range []string{cluster.SixthRelease, cluster.SeventhRelease, cluster.LastRelease} {
		for _, role := range []string{"server", "minio"} {
			t.Run(release+"/"+role, func(t *testing.T) { compareWithRelease(t, release, role) })
		}
	}
}

func compareWithRelease(t *testing.T, release, role string) {
	random := teller{chance.New(t)}
	o := &oracle{t: t, seen: map[string]int{}}
	var histories []*history
	for range tier.Pick(0, 8, 80) {
		histories = append(histories, random.tellOfApplications())
		// A bucket of 0.6 with both a and /a cannot be told from one that 0.7 has split, as upgrade.md says.
		if release != cluster.SixthRelease || role == "server" {
			histories = append(histories, random.tellOfAnyNames())
		}
	}
	if release != cluster.SixthRelease {
		for _, s := range random.tellAll() {
			histories = append(histories, random.cut(s.steps, random.IntN(len(s.steps))))
		}
	}
	if release == cluster.SeventhRelease {
		histories = append(histories, random.cut([]request{withXML("PUT", "/$BUCKET?tagging", notXML)}, 0))
	}
	histories = append(histories, random.cut([]request{call("PUT", "/$BUCKET")}, 0))
	o.corrections = slices.DeleteFunc(slices.Clone(corrections), func(c correction) bool { return c.release != release || !c.isInMode(role) })

	binary := cluster.BuildReleased(t, t.Context(), release)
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
		sendToOld := func(r request) response { return h.old.send(o.t, r) }
		explains := func(c correction) bool { return c.explains(r, old, now, sendToOld) }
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

// TestDoctorMergesSplitFolders goes from 0.6 through 0.7, and then runs what doctor prints.
func TestDoctorMergesSplitFolders(t *testing.T) {
	tier.Need(t, tier.Full)
	folders := []string{"/laptop/", "//desktop/", "/home//phone/"}
	m, s := server.NewMachine(t, ashlar, nil), store{bucket: "backups"}
	send := func(r request) response { return s.send(t, r.signed(headerV4)) }
	for i, release := range []string{cluster.SixthRelease, cluster.SeventhRelease} {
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
