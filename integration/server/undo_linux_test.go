//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
)

func TestUndoOutlastsItsLeader(t *testing.T) {
	const objects = 2000 // The job takes five steps.
	c := newSingleRoles(t)
	for _, name := range []string{"meta1", "meta2", "meta3"} {
		c.startMetaserver(c.addMachine(name), "meta")
	}
	for _, name := range []string{"one", "two", "three"} {
		c.startBlockserver(c.addMachine(name), "--data", "blocks", "--format", "--zone", name)
	}
	gateway := c.addMachine("gateway")
	gateway.LaunchRole("s3", "--listen", gateway.Address, "--join", c.admin(), "--token", c.createToken("gateway"))
	v := newVictim(t, c.operator, Started{Endpoint: "https://" + gateway.Address + ":7480"}, objects, "--versioning", "enabled")
	v.attack.Strike()
	v.Run("key", "revoke", "laptop")
	v.attack.AwaitRefusal()
	expectFailure(v.Machine, "did you mean laptop?", "undo", "photos", "--who", "laptpo", "--since", "1h")

	leader := c.findLeader()
	v.Run("gc", "set", "--tranquility", fmt.Sprint(state.MaxTranquilityPercent)) // so that the job pauses between its steps
	var printed bytes.Buffer
	undo := v.Command("undo", "photos", "--who", "laptop", "--since", "1h")
	undo.Stdout, undo.Stderr = &printed, &printed
	must(t, undo.Start())
	t.Cleanup(func() { _ = undo.Process.Kill() })
	wait.Until(t, "the undo has begun", func() bool { return strings.Contains(v.Run("job", "list", "--ended"), "undo-") })
	leader.Kill()
	killed := time.Now()
	v.AwaitSuccess("gc", "set", "--tranquility", "0")
	if err := undo.Wait(); err != nil {
		t.Fatalf("%v: %s", err, &printed)
	}
	expect(t, printed.String(), fmt.Sprintf("%d objects restored", objects), " 1 deleted")

	var job struct {
		Ended int64 `json:"ended_unix_ms"`
	}
	id := findMatch(t, v.Run("job", "list", "--ended"), `(undo-\S+)`)
	must(t, json.Unmarshal([]byte(v.Run("job", "show", id, "-o", "json")), &job))
	if job.Ended < killed.UnixMilli() {
		t.Fatal("the job had ended before its leader was killed")
	}
	v.attack.CheckRestoredWithUploads()
	expect(t, v.Run("audit", "--kind", "restore"), "undoes the changes of laptop")
}

// Release 0.9 has recorded no senders, so an undo of its time would miss their changes.
func TestUndoReachesBackOnlyToTheMigration(t *testing.T) {
	m := newMachines(t, "one")[0]
	released := cluster.BuildReleased(t, t.Context(), cluster.NinthRelease)
	t.Parallel()
	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), []byte("content"), 0o600))
	put := func(name string) (version string) {
		m.Run("put", "file", "photos/"+name)
		return findMatch(t, m.Run("stat", "photos/"+name), `(?m)^version +(\S+)`)
	}
	var who string
	undo := func(since string) []string { return []string{"undo", "photos", "--who", who, "--since", since} }
	m.SetBinary(released)
	m.Start("disk")
	m.Run("bucket", "create", "photos", "--trash", "7d")
	early := put("first")
	put("second")
	m.Stop()

	m.SetBinary(ashlar)
	m.Start("disk")
	awaitUpgrade(m, "pending")
	late := put("third")
	put("fourth")
	who = findMatch(t, m.Run("stat", "photos/fourth"), `(?m)^stored by +(\S+)`)
	expectFailure(m, "only since the upgrade", undo(early)...)
	expect(t, m.Run(undo(late)...), "0 objects restored", " 1 deleted")
	expect(t, m.Run("ls", "photos"), "first", "second", "third")
}

func (c *singleRoles) findLeader() *singleRole {
	var s struct {
		Metaservers []struct {
			Role    string
			Address string `json:"client_address"`
		}
	}
	must(c.t, json.Unmarshal([]byte(c.operator.Run("status", "-o", "json")), &s))
	for _, member := range s.Metaservers {
		if member.Role == "leader" {
			return c.metas[slices.IndexFunc(c.metas, func(m *singleRole) bool { return strings.HasPrefix(member.Address, m.Address+":") })]
		}
	}
	c.t.Fatal("there is no leader")
	return nil
}
