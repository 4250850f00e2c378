package server

import (
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// TestLoginWithFolder: the folder of a metaserver gives a certificate of the role that was asked for.
func TestLoginWithFolder(t *testing.T) {
	dir := t.TempDir()
	servers.WriteAuthority(t, dir)
	s := servers.StartMeta(t, metaserver.Config{Dir: dir, Bootstrap: true})
	defer servers.Close(t, s)
	for _, role := range []trust.Roles{trust.Client, trust.Admin} {
		f, err := LoginWithFolder(t.Context(), s.AdminAddr(), role.String(), metaserver.Folder{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), join.FileName)
		if err := f.Save(path); err != nil {
			t.Fatal(err)
		}
		source, err := trust.OpenFiles(join.Names(path), nil)
		if err == nil {
			err = source.CheckServer(role)
		}
		if err != nil {
			t.Error(err)
		}
	}
}
