package machine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// firstFormat is a marker as disks have it.
const firstFormat = `{
  "format": 1,
  "disk": "3f0cd40c",
  "revision": 12,
  "machine": "01000000000000000000000000000000",
  "name": "host1",
  "cluster": "02000000000000000000000000000000",
  "host": "10.0.0.1",
  "disks": [
    {
      "id": "3f0cd40c",
      "path": "/srv/disk2/ashlar",
      "mount": "/srv/disk2",
      "slot": 1,
      "node": 2,
      "metaserver": {
        "number": 2,
        "id": "17a48c3bb22df5a49988c4ea6c90a98e"
      }
    }
  ],
  "lost": [
    {
      "id": "942b811c",
      "path": "/srv/disk1",
      "mount": "/srv/disk1",
      "slot": 0
    }
  ],
  "lost_machines": [
    "host2"
  ],
  "login_disk": "3f0cd40c",
  "owes_key": true,
  "owes_invitation": true
}
`

func TestTheMarkerKeepsItsFormat(t *testing.T) {
	m, err := parseMarker([]byte(firstFormat))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), markerFile)
	if err := m.write(path, m.Disk); err != nil {
		t.Fatal(err)
	}
	withChecksum := strings.TrimSuffix(firstFormat, "\n}\n") + ",\n  \"checksum\": \"c8510490\"\n}\n"
	if text, _ := os.ReadFile(path); string(text) != withChecksum {
		t.Errorf("it is written as %s", text)
	}
	for text, want := range map[string]protocol.Kind{
		`{"format": 4, "disks": "another shape"}`: protocol.Unsupported, `{"format": 1}`: protocol.Corrupt, firstFormat[:100]: protocol.Corrupt,
		strings.Replace(withChecksum, "host1", "host3", 1): protocol.Corrupt,
	} {
		if _, err := parseMarker([]byte(text)); protocol.KindOf(err) != want {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzMarker(f *testing.F) {
	f.Add([]byte(firstFormat))
	f.Fuzz(func(_ *testing.T, text []byte) {
		if m, err := parseMarker(text); err == nil {
			_, _ = makePlan([]folder{{path: "/a", marker: m}, {path: "/b"}}, []memory{{record: m.record}}, false, nil)
		}
	})
}

func TestNoTwoRolesShareAPort(t *testing.T) {
	const peersPort = 70
	ports := []int{S3Port, ConsolePort, peersPort}
	for n := range maxMetaNumber {
		ports = append(ports, clientPorts+n, raftPorts+n, adminPorts+n)
	}
	for slot := range maxDisks {
		ports = append(ports, blockPort(slot))
	}
	taken := map[int]bool{}
	for _, port := range ports {
		if taken[port] || maxBasePort+port >= 1<<16 {
			t.Errorf("port %d is used twice, or too high", DefaultBasePort+port)
		}
		taken[port] = true
	}
}
