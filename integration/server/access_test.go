//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

const keyRefusal = "requires an access key"

// accessBed has three machines for metaservers, an operator, and a program whose login has no key.
type accessBed struct {
	t                 *testing.T
	one, two, three   *Machine
	operator, program *Machine
}

// newAccessBed starts the first metaserver with its fewest flags, so its cluster requires keys.
func newAccessBed(t *testing.T) *accessBed {
	all := newMachines(t, "one", "two", "three", "operator", "program")
	t.Parallel()
	b := &accessBed{t, all[0], all[1], all[2], all[3], all[4]}
	b.start(b.one, "--bootstrap")
	awaitPrinted(b.one, "", "login", b.one.Address+":7430", "--dir", "meta")
	b.operator.Run("login", b.one.Address+":7430", "--token", createToken(b.one, "admin"))
	b.program.Run("login", b.one.Address+":7430", "--role", "client", "--token", createToken(b.one, "client"))
	b.operator.Run("key", "create", "--allow", "read:other")
	return b
}

// start starts or restarts the metaserver of m.
func (b *accessBed) start(m *Machine, flags ...string) {
	m.Kill()
	m.LaunchRole("metaserver", slices.Concat([]string{"--dir", "meta", "--listen", m.Address}, flags)...)
}

func (b *accessBed) joinFlags(through *Machine) []string {
	return []string{"--join", through.Address + ":7430", "--token", createToken(b.operator, "meta")}
}

// elect makes the metaserver of m the leader.
func (b *accessBed) elect(m *Machine) {
	b.t.Helper()
	wait.Until(b.t, m.Address+" leads", func() bool {
		_, _ = b.operator.Try("member", "transfer", m.Address+":7400")
		var members []struct {
			Role    string
			Address string `json:"client_address"`
		}
		text, _ := b.operator.Try("member", "list", "-o", "json")
		_ = json.Unmarshal([]byte(text), &members)
		for _, member := range members {
			if member.Role == "leader" {
				return member.Address == m.Address+":7400"
			}
		}
		return false
	})
}

// expectClosed fails unless m itself refuses the program. A follower that admitted it would name the leader instead.
func (b *accessBed) expectClosed(m *Machine) {
	b.t.Helper()
	refusal := awaitRefusal(b.program, keyRefusal, append([]string{"ls"}, flagsToAsk(b.program, m)...)...)
	id := findMatch(b.t, readFile(b.t, filepath.Join(m.Dir, "meta", "ashlar-meta.json")), `"server": "(.*?)"`)
	expect(b.t, refusal, "metaserver "+id+" "+keyRefusal)
}

// flagsToAsk returns the flags with which a command on from sends its requests to the metaserver of m.
func flagsToAsk(from, m *Machine) []string {
	login := listMatches(from, "home/*/ashlar/login.pem")[0]
	return []string{"--endpoints", m.Address + ":7400", "--tls-cert", login, "--tls-key", login, "--tls-ca", login}
}

func (b *accessBed) wipe(m *Machine) {
	m.Kill()
	must(b.t, os.RemoveAll(filepath.Join(m.Dir, "meta")))
}

func TestKeysStayRequiredWithoutTheFlag(t *testing.T) {
	b := newAccessBed(t)
	b.expectClosed(b.one)

	expect(t, b.two.RefusedRole("metaserver", slices.Concat([]string{"--dir", "meta", "--listen", b.two.Address, "--insecure"}, b.joinFlags(b.one))...),
		"start without --insecure")
	for _, m := range []*Machine{b.two, b.three} {
		b.start(m, b.joinFlags(b.one)...)
		b.expectClosed(m)
	}
	awaitRoles(b.operator, "- - -")
	b.elect(b.two)
	b.expectClosed(b.two)

	t.Log("the founder is replaced, and the others restart")
	flags := b.joinFlags(b.two)
	b.wipe(b.one)
	b.start(b.one, flags...)
	b.expectClosed(b.one)
	b.elect(b.one)
	b.start(b.two)
	b.start(b.three)
	b.elect(b.one)
	b.expectClosed(b.one)

	t.Log("a backup is restored")
	makeRecoveryKey(b.operator)
	b.operator.Run("cluster", "backup", "saved")
	for _, m := range []*Machine{b.one, b.two, b.three} {
		b.wipe(m)
	}
	b.start(b.one, "--restore-from", filepath.Join(b.operator.Dir, "saved"), "--restore-generation", "2",
		"--recovery-key-file", filepath.Join(b.operator.Dir, "recovery"))
	b.expectClosed(b.one)
	b.operator.AwaitSuccess("ls")
	b.one.Kill()
	expect(t, b.one.RefusedRole("metaserver", "--dir", "meta", "--listen", b.one.Address, "--insecure"), "start without --insecure")

	t.Log("the operator ends the rule")
	b.start(b.one, "--require-keys=false")
	b.operator.AwaitSuccess("ls")
	b.program.AwaitSuccess("ls")
	expect(t, b.operator.Run("audit"), "keys_required from 1 to 0")
}

// Replacing the only metaserver that asks for keys is no decision to end the rule. Restarting the others is one.
func TestOnlyAStartEndsARule(t *testing.T) {
	b := newAccessBed(t)
	for _, m := range []*Machine{b.two, b.three} {
		b.start(m, append(b.joinFlags(b.one), "--require-keys=false")...)
		b.expectClosed(m)
	}
	awaitRoles(b.operator, "- - -")
	b.elect(b.two)
	removal, err := b.operator.Command("member", "remove", b.one.Address+":7400", "--accept-risk").CombinedOutput()
	must(t, err)
	expect(t, string(removal), "ashlar metaserver --join")
	b.expectClosed(b.two)
	b.start(b.three, "--require-keys=false")
	b.program.AwaitSuccess(append([]string{"ls"}, flagsToAsk(b.program, b.two)...)...)
}

func TestInsecureBlockserverIsCritical(t *testing.T) {
	b := newAccessBed(t)
	line := []string{"--data", "blocks", "--format", "--listen", b.two.Address, "--join", b.one.Address + ":7430", "--token", createToken(b.operator, "block")}
	b.two.LaunchRole("blockserver", append(line, "--insecure")...)
	awaitFinding(b.operator, "tls-not-required")
	b.two.Stop()
	b.two.LaunchRole("blockserver", line...)
	awaitNoFinding(b.operator, "tls-not-required")
}
