package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// putAs stores an object of docs with the sender that sign gives the command.
func (u *undoTest) putAs(name string, sign func(*record.Command)) {
	u.tb.Helper()
	c := textCommit("docs", name, "x")
	sign(c)
	u.send("", c)
}

func TestSendersAreFoundByKeyUserAndRole(t *testing.T) {
	u := newUndoTest(t, withTrash)
	ann, ci := identityID(identities.User, "ann"), identityID(identities.Role, "ci")
	u.send("", putIdentityCommand(newIdentity(identities.User, "ann")))
	u.send("", putIdentityCommand(newIdentity(identities.Role, "ci")))
	at := u.now()
	for name, actor := range map[string]*pb.Actor{
		"first key":  {Parent: "user/ann", Key: keyID("first"), Ids: []string{ann}},
		"second key": {Parent: "user/ann", Key: keyID("second"), Ids: []string{ann}},
		"in role":    {Parent: "role/ci", Ids: []string{ci, ann}},
		"role":       {Parent: "role/ci", Ids: []string{ci}},
		"session":    {Parent: "key/" + keyID("laptop"), Key: keyID("laptop"), Session: "console"},
	} {
		u.putAs(name, func(c *record.Command) { c.Actor = actor })
	}
	u.putAs("gateway", func(c *record.Command) { c.ByKey, c.ForKey = keyID("desk"), keyID("laptop") })
	u.putAs("public", func(c *record.Command) { c.ByKey, c.ForAnonymous = keyID("desk"), true })
	u.putAs("local", func(c *record.Command) { c.ByKey, c.ForLocalKey = keyID("desk"), "old" })
	u.putAs("login", func(c *record.Command) { c.ByCertificate = "admin/bob 0123" })
	u.send("", removeIdentityCommand(ci, false))
	for who, names := range map[string][]string{
		"user/ann": {"first key", "in role", "second key"}, keyID("second"): {"second key"}, "role/ci": {"in role", "role"}, ci: {"in role", "role"},
		"laptop": {"gateway", "session"}, "anonymous": {"public"}, "local-key/old": {"local"},
		"certificate/admin/bob": {"login"}, "certificate/0123": {"login"}, "certificate/admin": {"login"},
	} {
		if got, want := u.preview(at, who), strings.Join(names, " DELETE, ")+" DELETE"; got != want {
			t.Errorf("an undo of %s would be %q, not %q", who, got, want)
		}
	}
	u.wantRefused(protocol.NotFound, `"user/anne"`, at, "laptop", "user/anne")
	u.wantRefused(protocol.NotFound, `"desk"`, at, "desk")
	u.putAs("other login", func(c *record.Command) { c.ByCertificate = "admin/eve 4567" })
	u.wantRefused(protocol.InvalidArgument, "id/certificate/0123 or id/certificate/4567", at, "certificate/admin")
}

func TestAddSenders(t *testing.T) {
	u := newUndoTest(t, withBoth)
	u.put("desk", "a", "1")
	u.send("operator", purgeCommand("docs", "a", u.put("laptop", "a", "2")))
	u.remove("laptop", "a")
	u.put("operator", "a", "3")
	versions, err := state.ListVersions(u.table, &pb.VersionListRequest{Bucket: "docs"})
	trash, errTrash := state.ListTrash(u.table, &pb.TrashListRequest{Bucket: "docs"})
	if err != nil || errTrash != nil {
		t.Fatal(err, errTrash)
	}
	infos := append(versions.Versions, trash.Objects[0].Object)
	if err := state.AddSenders(u.table, infos...); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, info := range infos {
		text := info.By.Names[0].Name
		for _, name := range info.EndedBy.GetNames() {
			text += " until " + name.Name
		}
		got = append(got, text)
	}
	if want := "operator, laptop until operator, desk until laptop, laptop until operator"; strings.Join(got, ", ") != want {
		t.Errorf("the senders are %q, not %q", got, want)
	}
}

func TestARevokedKeyKeepsItsName(t *testing.T) {
	u := newUndoTest(t, withVersions)
	at := u.now()
	u.put("laptop", "a", "1")
	u.send("", &record.Command{Body: &record.Command_RotateKey{RotateKey: &record.RotateKey{Id: keyID("laptop"), Sealed: []byte("new")}}})
	u.put("laptop", "b", "2")
	u.send("", revokeKeyCommand(keyID("laptop")))
	u.send("", namedKeyCommand(keyID("successor"), "laptop"))
	if got := u.preview(at, "laptop"); got != "a DELETE, b DELETE" {
		t.Fatal(got)
	}
	u.put("successor", "c", "3")
	u.wantRefused(protocol.InvalidArgument, keyID("successor"), at, "laptop")
	j := u.undo(at, "a DELETE, b DELETE", keyID("laptop"))
	if who := j.Copy.Undo.Who; len(who) != 1 || who[0].Name != "laptop" {
		t.Errorf("the job is about %v", who)
	}
}

func TestNamesOfOtherOwnersAreOnlyForOperators(t *testing.T) {
	u := newUndoTest(t, withVersions)
	key := namedKeyCommand(keyID("guest"), "guest")
	key.GetPutKey().Owner = "tenant"
	u.send("", key)
	at := u.now()
	u.put("guest", "a", "1")
	u.wantRefused(protocol.NotFound, `"guest"`, at, "guest")
	q := &pb.RestorePreviewRequest{Bucket: "docs", At: at, Who: []string{"guest"}, AnyOwner: true}
	if page, err := state.PreviewRestore(u.table, q, u.nowMs, 10); len(page.GetSteps()) != 1 {
		t.Fatal(page, err)
	}
	u.undo(at, "a DELETE", keyID("guest"))
}

func TestAnIDHidesNoName(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.send("", namedKeyCommand(keyID("own"), "backup-job"))
	u.send("", importKeyCommand(&record.ImportKey{Id: "backup-job", Name: "decoy", Owner: "tenant", Grants: grantsPB("all:docs")}))
	at := u.now()
	u.put("own", "a", "1")
	u.putAs("b", func(c *record.Command) { c.ByKey = "backup-job" })
	u.wantRefused(protocol.InvalidArgument, "id/"+keyID("own"), at, "backup-job")
	u.undo(at, "a DELETE", "id/"+keyID("own"))
	u.undo(at, "b DELETE", "id/backup-job")
}

func TestASenderFollowsTheNameOfItsKey(t *testing.T) {
	u := newUndoTest(t, withVersions)
	id, grants := keyID("moved"), grantsPB("all:docs")
	first := u.send("", importKeyCommand(&record.ImportKey{Id: id, Name: "old", Owner: "tenant", Grants: grants})).Version
	at := u.now()
	u.put("moved", "a", "1")
	wantName := func(name string) {
		t.Helper()
		answer, err := state.ListVersions(u.table, &pb.VersionListRequest{Bucket: "docs"})
		if err != nil || state.AddSenders(u.table, answer.Versions...) != nil || answer.Versions[0].By.Names[0].Name != name {
			t.Fatal(answer, err)
		}
		if got := u.preview(at, name); got != "a DELETE" {
			t.Fatalf("an undo of %s would be %q", name, got)
		}
	}
	u.send("", importKeyCommand(&record.ImportKey{Id: id, Name: "new", Grants: grants, IfVersion: first}))
	wantName("new")
	u.send("", revokeKeyCommand(id))
	u.send("", importKeyCommand(&record.ImportKey{Id: id, Name: "revived", Grants: grants, Revive: true}))
	wantName("revived")
	u.undo(at, "a DELETE", "new")
}

func TestSessionsAndRefusalsAddNoSenders(t *testing.T) {
	u := newUndoTest(t, withVersions)
	ci := identityID(identities.Role, "ci")
	u.send("", putIdentityCommand(newIdentity(identities.Role, "ci")))
	for i := range 20 {
		u.putAs("a", func(c *record.Command) {
			policy := identityID(identities.Policy, fmt.Sprint(i))
			c.Actor = &pb.Actor{Parent: "role/ci", Ids: []string{ci, policy}, Session: fmt.Sprint(i), Subject: fmt.Sprint(i), Issued: versionPB(u.Version())}
			c.ByKey, c.From = keyID(fmt.Sprint("session", i)), []byte{10, 0, 0, byte(i)}
		})
		u.try(fmt.Sprint("refused", i), deleteCommand("docs", "missing"))
	}
	if n := u.clusterOfIdentities().LastSender; n != 1 {
		t.Fatalf("there are %d senders", n)
	}
}

// Beyond the length of the list, an undo reports tags that its senders may have changed.
func TestTagsOfManySenders(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "a", "1")
	at := u.now()
	u.send("laptop", retagCommand("docs", "a", "seen"))
	for i := range 40 {
		u.send(fmt.Sprint("key", i), retagCommand("docs", "a", "seen"))
	}
	if v, err := state.FindVersion(u.table, "docs", "a", ""); err != nil || len(v.Retagged) > 16 {
		t.Fatal(v, err)
	}
	u.undo(at, "a STAYS ATTRIBUTES", "laptop")
}

func TestSendersOutliveARecovery(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "a", "old")
		at := u.now()
		u.put("laptop", "a", "bad")
		u.nowMs += 600_000
		u.put("laptop", "a", "bad")
		restored := table.NewMemory()
		var rows []state.Mutation
		err := u.table.Scan([]byte{0}, nil, func(key, value []byte) bool {
			rows = append(rows, state.Mutation{Key: slices.Clone(key), Value: slices.Clone(value)})
			return true
		})
		if err != nil || restored.Write(rows) != nil {
			t.Fatal(err)
		}
		u.machine = newMachineOn(t, restored)
		u.send("", &record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
		u.put("laptop", "a", "worse")
		u.put("newcomer", "b", "new")
		u.undo(at, "a RESTORE", "laptop")
		u.want("docs", "a=old b=new")
	})
}

func TestCheckFindsDamagedSenders(t *testing.T) {
	for _, kind := range "nsiw" {
		u := newUndoTest(t, withVersions)
		u.put("laptop", "a", "1")
		var damage []state.Mutation
		err := u.table.Scan([]byte{'&', byte(kind)}, []byte{'&', byte(kind) + 1}, func(key, _ []byte) bool {
			damage = append(damage, state.Mutation{Key: slices.Clone(key), Delete: true})
			return true
		})
		if err != nil || u.table.Write(damage) != nil {
			t.Fatal(err)
		}
		if err := state.Check(u.table); err == nil || !strings.Contains(err.Error(), "senders") {
			t.Errorf("without the rows %c, the check gives %v", kind, err)
		}
	}
}

// sampleUndo returns the commands that record senders and take their changes back.
func sampleUndo() []*record.Command {
	const bucket = "undone"
	commands := []*record.Command{
		createBucketCommand(bucket, &pb.BucketChange{Versioning: versioningEnabled}),
		textCommit(bucket, "name", "content"),
		retagCommand(bucket, "name", "seen"),
		deleteCommand(bucket, "name"),
		undoCommand(bucket, "", &pb.Version{Counter: 11}, "anonymous"),
	}
	for i, c := range commands {
		c.NowUnixMs = 10_000 + 1000*int64(i)
	}
	return commands
}
