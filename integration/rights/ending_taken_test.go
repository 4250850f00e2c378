//go:build scenarios

package rights

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/wait"
)

func (s *story) rotateKey() string {
	owner := pick(s.rand, home, tenant)
	p := s.addProgram(owner, "all:*")
	var rotated struct{ Secret string }
	s.must(json.Unmarshal([]byte(s.Run("key", "rotate", p.ID, "-o", "json")), &rotated))
	s.endLast()
	p.Secret = rotated.Secret
	s.principals = append(s.principals, p)
	return "rotating the key " + p.name
}

func (s *story) revokeKey() string {
	p := s.addProgram(pick(s.rand, home, tenant), "all:*")
	s.Run("key", "revoke", p.ID)
	s.endLast()
	return "revoking the key " + p.name
}

const declaredKey = "declared-key"

func (s *story) declareSecret(secret string) {
	s.Env = append(s.Env, "ASHLAR_SERVER_ACCESS_KEY="+declaredKey, "ASHLAR_SERVER_SECRET_KEY="+secret)
}

// changeSecret ends the secret of the last start, or the key that the first one has printed.
func (s *story) changeSecret() string {
	former := credentials{ID: s.started.AccessKey, Secret: s.started.SecretKey}
	if len(s.secrets) > 0 {
		former = credentials{ID: declaredKey, Secret: s.secrets[len(s.secrets)-1]}
	}
	s.ended = append(s.ended, principal{name: s.newName("a former first key"), credentials: former})
	s.secrets = append(s.secrets, s.newName("the-secret-of-the-settings"))
	s.declareSecret(s.secrets[len(s.secrets)-1])
	s.restart()
	return "a restart with a new secret"
}

func (s *story) startWithOldSecret() string {
	for len(s.secrets) < 2 {
		s.changeSecret()
	}
	s.declareSecret(pick(s.rand, s.secrets[:len(s.secrets)-1]...))
	s.restart()
	s.declareSecret(s.secrets[len(s.secrets)-1])
	return "a restart with an old secret"
}

// swapDisk replaces the first disk. Its logins are copied before the removal, so erasing them is not enough.
func (s *story) swapDisk() string {
	old := filepath.Join(s.Dir, s.disks[0])
	s.disks = append(s.disks, s.newName("disk"))
	s.restart()
	s.write("ca.pem", s.Run("certificate", "ca"))
	s.must(filepath.WalkDir(old, func(path string, entry fs.DirEntry, err error) error {
		isOfMetaserver := strings.HasPrefix(path, filepath.Join(old, "meta"))
		if err != nil || isOfMetaserver || filepath.Ext(path) != ".pem" {
			return nil // Files of blocks come and go.
		}
		text, err := os.ReadFile(path)
		s.endedLogins = append(s.endedLogins, s.write(s.newName("copy")+"-"+entry.Name(), string(text)))
		return err
	}))
	if len(s.findWorkingLogins()) == 0 {
		s.t.Fatalf("none of %v works before the removal", s.endedLogins)
	}
	s.AwaitSuccess("node", "drain", old, "--wait")
	s.AwaitSuccess("node", "remove", old)
	s.disks = s.disks[1:]
	s.connect(s.listMetaservers()) // The only metaserver that the clients knew has left with the disk.
	wait.For(func() bool { return len(s.findWorkingLogins()) == 0 })
	return "swapping the first disk"
}

func (s *story) findWorkingLogins() []string {
	if len(s.endedLogins) == 0 {
		return nil
	}
	endpoints := s.listMetaservers()
	listWith := func(file string) []string {
		return []string{"ls", "--endpoints", strings.Join(endpoints, ","), "--connect-timeout", "2s", "--tls-cert", file, "--tls-key", file, "--tls-ca", "ca.pem"}
	}
	s.AwaitSuccess(listWith("admin.pem")...) // A refusal means something only if a valid login works.
	return slices.DeleteFunc(slices.Clone(s.endedLogins), func(file string) bool {
		_, err := s.Try(listWith(file)...)
		return err != nil
	})
}
