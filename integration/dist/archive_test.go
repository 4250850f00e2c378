//go:build scenarios

package dist_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestArchive(t *testing.T) {
	m := boot(begin(t), t, 1)[0]
	tier.NeedProgram(t, "mandoc")
	m.must(`cd /dist; sha256sum --check --strict SHA256SUMS; diff <(cut -c67- SHA256SUMS) <(ls | grep -v -e SHA256SUMS -e '~')`)
	m.must("mkdir /tmp/a; tar -xf /dist/ashlar_" + version + "_linux_*.tar.gz -C /tmp/a --strip-components 1")
	m.expect("/tmp/a/ashlar version", "^ashlar v"+version+", .*, commit "+commit+"$")
	m.expect("cat /tmp/a/THIRD-PARTY-LICENSES", "===== github.com/hashicorp/raft ")
	m.must("mandoc -Tlint -Wwarning /tmp/a/man/*.1")
	m.expect("mandoc -Tascii /tmp/a/man/ashlar-key-create.1 | sed 's/.\\x08//g'", `(?s)ashlar key create.*--allow `)
	m.expect("PATH=/tmp/a:$PATH; source /tmp/a/completions/ashlar.bash; complete -p ashlar", "__start_ashlar")
}

// TestSourceArchiveHasItsCommit: a forge makes its downloads with `git archive`.
func TestSourceArchiveHasItsCommit(t *testing.T) {
	tier.Need(t, tier.Full)
	head, err := output(exec.Command("git", "rev-parse", "HEAD"))
	if err != nil {
		t.Skip(err)
	}
	archive := filepath.Join(t.TempDir(), "source.tar")
	mustOutput(t, exec.Command("git", "-C", repository, "archive", "--output", archive, "HEAD", "cmd/ashlar/main.go"))
	mustOutput(t, exec.Command("grep", "-a", `commit *= "`+head+`"`, archive))
}
