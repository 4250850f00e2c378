package app

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// `ashlar server` stores a login (a client certificate and endpoints) for commands of the same user. It uses a
// separate file, so it never replaces the one from `ashlar login`.

const (
	serverLoginPrefix = "server-login-"
	// noHomeScope names the temporary credentials folder of servers that run without HOME, as under some init systems.
	// All commands of the same user search it.
	noHomeScope = "no-home"
	// maxServersPerPort bounds the servers of one user that share a base port.
	maxServersPerPort = 64
)

// ServerMemory returns the folder in which `ashlar server` records which disks it has used; "" if this user has
// none.
func (a *App) ServerMemory() string {
	if a.ConfigFile == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(a.ConfigFile), "servers")
}

// GrowthFile returns the file in which `ashlar console` records a cluster's usage history; "" if this user has no
// configuration folder.
func (a *App) GrowthFile(cluster protocol.ID) string {
	if a.ConfigFile == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(a.ConfigFile), "growth-"+cluster.String()+".json")
}

// loginFolder is a directory for client certificate files. The field private names dir or an ancestor that only this
// user may enter; it is empty for the configuration folder.
type loginFolder struct{ dir, private string }

// isOwn reports whether no other user can have planted a login file in f. Such a file would make commands send their
// data to that user's cluster.
func (f loginFolder) isOwn() bool { return f.private == "" || isPrivate(f.private) }

func (a *App) homeFolders() []loginFolder {
	if a.ConfigFile == "" {
		return nil
	}
	return []loginFolder{{dir: filepath.Dir(a.ConfigFile)}}
}

// homeScope names the temporary folders that belong to this configuration folder.
func (a *App) homeScope() string { return scopeOf(a.ConfigFile) }

func scopeOf(configFile string) string {
	sum := sha256.Sum256([]byte(configFile))
	return hex.EncodeToString(sum[:8])
}

// temporaryFolders returns the temporary login folders of a scope, in order of preference. A service may have a /tmp of
// its own, and each process its own TMPDIR.
func (a *App) temporaryFolders(scope string) (folders []loginFolder) {
	roots := []string{"/dev/shm", "/tmp"}
	if named, _ := a.Env("TMPDIR"); named != "" && !slices.Contains(roots, filepath.Clean(named)) {
		roots = append(roots, named)
	}
	for _, root := range roots {
		private := filepath.Join(root, fmt.Sprintf("ashlar-%d", os.Getuid()))
		folders = append(folders, loginFolder{filepath.Join(private, scope), private})
	}
	return folders
}

// SaveServerLogin stores the login of the server with this base port, and returns its file. The login is
// unencrypted and has admin rights, so it is kept off the file systems of the encrypted folders, and isExposed
// reports that this was impossible.
func (a *App) SaveServerLogin(port int, text []byte, encrypted []string) (path string, isExposed bool, err error) {
	scope, home := noHomeScope, a.homeFolders()
	if len(home) > 0 {
		scope = a.homeScope()
	}
	var safe, exposed []loginFolder
	for _, f := range slices.Concat(home, a.temporaryFolders(scope)) {
		if sharesDisk(f.dir, encrypted) {
			exposed = append(exposed, f)
		} else {
			safe = append(safe, f)
		}
	}
	var failed []error
	for _, f := range slices.Concat(safe, exposed) {
		err := a.serverLogin.claim(f, port)
		if err == nil {
			err = join.WriteSecret(a.serverLogin.path, text)
		}
		if err == nil {
			a.removeStoppedLogins(port) // commands might prefer stale logins
			return a.serverLogin.path, slices.Contains(exposed, f), nil
		}
		failed = append(failed, err)
	}
	return "", false, protocol.Errorf(protocol.Disk, "%w", errors.Join(failed...))
}

// sharesDisk reports whether dir is on a physical disk of one of the others, or would be if it were made.
func sharesDisk(dir string, others []string) bool {
	return slices.ContainsFunc(others, func(other string) bool { return device.Exposes(other, dir) })
}

// claimedLogin is the client certificate file that a running server has reserved. The lock is on a separate file,
// because commands replace the certificate file.
type claimedLogin struct {
	path string
	lock *os.File
}

func lockFileOf(login string) string {
	return filepath.Join(filepath.Dir(login), "."+filepath.Base(login)+".lock")
}

// serverLoginName returns the name of a login file. Further servers on the same port, with other addresses, get a
// number.
func serverLoginName(port, n int) string {
	if n == 0 {
		return fmt.Sprintf("%s%d.pem", serverLoginPrefix, port)
	}
	return fmt.Sprintf("%s%d_%d.pem", serverLoginPrefix, port, n+1)
}

// claim locks the first login file name in f that no running server uses.
func (c *claimedLogin) claim(f loginFolder, port int) error {
	if err := os.MkdirAll(cmp.Or(f.private, f.dir), 0o700); err != nil {
		return err
	}
	if !f.isOwn() {
		return fmt.Errorf("%s is not a folder that only this user can access; remove it, or make it yours with mode 700", f.private)
	}
	if err := os.MkdirAll(f.dir, 0o700); err != nil || filepath.Dir(c.path) == f.dir && isServerRunning(c.path) {
		return err
	}
	c.release()
	for n := range maxServersPerPort {
		path := filepath.Join(f.dir, serverLoginName(port, n))
		lock, err := os.OpenFile(lockFileOf(path), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		if !isLockedByOther(lock, true) {
			c.path, c.lock = path, lock
			return nil
		}
		_ = lock.Close()
	}
	return fmt.Errorf("%s has the logins of %d running servers with this --base-port; choose another one", f.dir, maxServersPerPort)
}

func (c *claimedLogin) release() {
	if c.lock != nil {
		_ = c.lock.Close()
	}
	*c = claimedLogin{}
}

func isServerRunning(login string) bool {
	lock, err := os.Open(lockFileOf(login))
	if err != nil {
		return false
	}
	defer lock.Close()
	return isLockedByOther(lock, false)
}

// RemoveServerLogin deletes the login of the server with this base port.
func (a *App) RemoveServerLogin(port int) {
	a.serverLogin.release()
	a.removeStoppedLogins(port)
}

func (a *App) removeStoppedLogins(port int) {
	for _, path := range listLogins(a.homeFolders(), a.temporaryFolders(a.homeScope()), a.temporaryFolders(noHomeScope)) {
		name := filepath.Base(path)
		hasPort := name == serverLoginName(port, 0) || strings.HasPrefix(name, fmt.Sprintf("%s%d_", serverLoginPrefix, port))
		if hasPort && path != a.serverLogin.path && !isServerRunning(path) {
			_ = os.Remove(path) // the next start tries again
		}
	}
}

// serverLogins returns the logins of servers that commands may use. A login in a temporary folder is valid while
// its server runs. One that belongs to this configuration folder stays valid if other machines may serve its
// cluster.
func (a *App) serverLogins() []string {
	paths := listLogins(a.homeFolders())
	for _, path := range listLogins(a.temporaryFolders(a.homeScope())) {
		if isServerRunning(path) || slices.ContainsFunc(metaserversIn(path), func(address string) bool { return !hostport.IsLoopback(address) }) {
			paths = append(paths, path)
		}
	}
	for _, path := range listLogins(a.temporaryFolders(noHomeScope)) {
		if isServerRunning(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func metaserversIn(login string) []string {
	saved, _ := join.Load(login) // a corrupt login has no endpoints
	return saved.Servers.Client
}

func listLogins(folders ...[]loginFolder) (paths []string) {
	for _, f := range slices.Concat(folders...) {
		if !f.isOwn() {
			continue
		}
		files, _ := os.ReadDir(f.dir)
		for _, file := range files {
			if strings.HasPrefix(file.Name(), serverLoginPrefix) && filepath.Ext(file.Name()) == ".pem" {
				paths = append(paths, filepath.Join(f.dir, file.Name()))
			}
		}
	}
	return paths
}

// HasOtherLogin reports whether commands use a login that is not for any of these endpoints.
func (a *App) HasOtherLogin(endpoints []string) bool {
	for _, path := range append(a.logins(), a.serviceLogins()...) {
		if saved, err := join.Load(path); err == nil {
			return !slices.ContainsFunc(endpoints, func(e string) bool { return slices.Contains(saved.Servers.Client, e) })
		}
	}
	return false
}
