//go:build scenarios

package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// nobody is the user of a PostgreSQL server that root starts, because it refuses to run as root.
const nobody = 65534

// postgres is a database server that listens only on a socket in its folder.
type postgres struct {
	t   *testing.T
	dir string
}

func startPostgres(t *testing.T) postgres {
	t.Helper()
	dir, err := os.MkdirTemp("", "postgres") // Only the test's user can enter t.TempDir.
	if err == nil && os.Getuid() == 0 {
		err = os.Chown(dir, nobody, nobody)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	db := postgres{t, dir}
	db.run("", "initdb", "--no-sync", "--auth", "trust", "--username", "shop", "--locale", "C", "--encoding", "UTF8")
	server := db.command("postgres", "-k", dir, "-h", "", "-F", "-c", "autovacuum=off")
	server.Stderr = t.Output()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = server.Process.Signal(os.Interrupt), server.Wait() })
	wait.Within(t, t.Context(), "PostgreSQL to be ready", func() bool { return db.command("pg_isready").Run() == nil })
	return db
}

func (db postgres) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(findProgram(db.t, name), args...)
	cmd.Args[0] = cmd.Path // The programs find each other by it, and get no PATH.
	cmd.Dir, cmd.Env = db.dir, []string{"PGDATA=" + filepath.Join(db.dir, "data"), "PGHOST=" + db.dir, "PGUSER=shop", "PGDATABASE=postgres"}
	cluster.EndWithTest(cmd)
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

// run returns what a program of PostgreSQL prints.
func (db postgres) run(input, name string, args ...string) []byte {
	db.t.Helper()
	cmd := db.command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	return runProgram(db.t, cmd)
}
