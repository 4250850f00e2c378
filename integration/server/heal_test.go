//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestHealAfterALossBeyondTheCode follows docs/recover/heal.md, while garbage collection is paused.
func TestHealAfterALossBeyondTheCode(t *testing.T) {
	all := newMachines(t, "one", "two", "three", "far")
	t.Parallel()
	one, two, three, far := all[0], all[1], all[2], all[3]
	one.Start("d", "--listen", one.Address)
	for _, m := range all[1:3] {
		m.Start(append([]string{"d", "--listen", m.Address}, one.JoinWords()...)...)
	}
	awaitStatus(two, "three machines vote", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	two.Run("bucket", "create", "vault", "--lock")
	wait.Until(t, "the code is accepted", func() bool { _, err := two.Try("bucket", "set", "vault", "--code", "2+1"); return err == nil })

	random, contents := chance.New(t), map[string][]byte{}
	must(t, os.Mkdir(filepath.Join(two.Dir, "f"), 0o700))
	for i := range 12 {
		content := make([]byte, 200<<10)
		for at := range content {
			content[at] = byte(random.Uint32())
		}
		contents[fmt.Sprint(i)] = content
		must(t, os.WriteFile(filepath.Join(two.Dir, "f", fmt.Sprint(i)), content, 0o600))
	}
	two.Run("cp", "-r", "./f", "ashlar://vault")
	two.Run("gc", "set", "--code-after", "1s")
	wait.Until(t, "all blocks are coded", func() bool {
		_, _ = two.Try("cluster", "backup", "--into-blocks")
		var s struct {
			Coding struct {
				Coded  int `json:"coded_stored_bytes"`
				Parity int `json:"parity_stored_bytes"`
				Copies int `json:"copies_bytes"`
			}
		}
		must(t, json.Unmarshal([]byte(two.Run("status", "-o", "json")), &s))
		return s.Coding.Coded >= 12*200<<10 && s.Coding.Copies == s.Coding.Coded+s.Coding.Parity
	})
	before := two.Run("ls", "--versions", "vault", "-o", "json")
	for _, m := range all[:3] {
		m.Kill()
	}
	two.Start("d", "--listen", two.Address, "--lost", one.Address+","+three.Address, "--accept-loss")
	awaitStatus(two, "garbage collection is paused", func(s status) bool { return len(s.Paused) > 0 })

	heal := func(exit int, args ...string) (damaged []struct{ Name string }) {
		t.Helper()
		out, err := two.Try(append([]string{"heal", "-o", "json"}, args...)...)
		if failed := (*exec.ExitError)(nil); exit == 0 && err != nil || exit != 0 && (!errors.As(err, &failed) || failed.ExitCode() != exit) {
			t.Fatalf("heal %q should exit with %d: %v\n%s", args, exit, err, out)
		}
		var result struct{ Damaged []struct{ Name string } }
		must(t, json.Unmarshal([]byte(out), &result))
		return result.Damaged
	}
	damaged := heal(7)
	text, _ := two.Try("heal", "vault", "--quick")
	expect(t, text, "STILL DAMAGED", "vault/"+damaged[0].Name)

	// Each block can complete one stripe, so an object may bring another one back.
	original := filepath.Join(two.Dir, "f", damaged[0].Name)
	left := heal(7, "--from-files", original)
	if len(left) >= len(damaged) {
		t.Fatalf("the file has mended nothing: %v", left)
	}

	far.Start("d", "--listen", far.Address)
	far.Run("cp", filepath.Join(two.Dir, "f", left[0].Name), "ashlar://other/renamed")
	far.Run("key", "create", "--name", "healer", "--allow", "read,list:*", "--save", "far.key")
	token := regexp.MustCompile(`ashlar-join\S+`).FindString(far.Run("token", "create", "--role", "client"))
	two.Run("login", far.Address+":7430", "--role", "client", "--token", token, "--save", "far.pem")
	if rest := heal(7, "--from-login", "far.pem", "--from-key", filepath.Join(far.Dir, "far.key")); len(rest) >= len(left) {
		t.Fatalf("the other site has mended nothing: %v", rest)
	}

	// The blocks of machine one are on no disk, so only parity gives them.
	disk := filepath.Join(three.Dir, "d")
	expect(t, two.Run("heal", "--from-disk", disk, "--dry-run"), "can mend", "nothing was stored")
	heal(7)
	heal(0, "--from-disk", disk)
	if out := two.Run("scrub", "damaged"); strings.Contains(out, "vault/") {
		t.Errorf("after heal: %s", out)
	}
	if after := two.Run("ls", "--versions", "vault", "-o", "json"); after != before {
		t.Errorf("the versions were\n%s\nand are\n%s", before, after)
	}
	for name, content := range contents {
		if !bytes.Equal([]byte(two.Run("get", "vault/"+name, "-")), content) {
			t.Errorf("vault/%s has other bytes", name)
		}
	}
}
