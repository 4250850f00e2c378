package app

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// serviceSettings and serviceFolder are the environment file and the configuration folder of ashlar-server.service.
	serviceSettings = "/etc/ashlar/server.env"
	serviceFolder   = "/var/lib/ashlar/.config/ashlar"
	// serviceData is its default folder.
	serviceData = "/var/lib/ashlar/data"
	// imageConfigHome is XDG_CONFIG_HOME in Ashlar's images.
	imageConfigHome = "/dev/shm"
)

// imageMarkers match the disks of the images and the Helm chart.
var imageMarkers = []string{"/data*/ashlar-server.json", "/data/*/ashlar-server.json", "/disk*/ashlar-server.json"}

// standsForService reports whether this is root with its own home folder. Whoever sets another configuration folder
// wants to keep clusters apart, and must not reach the service's by accident.
func (a *App) standsForService() bool {
	if os.Geteuid() != 0 {
		return false
	}
	root, err := user.LookupId("0")
	return err == nil && filepath.Dir(a.ConfigFile) == filepath.Join(root.HomeDir, ".config", "ashlar")
}

// serviceLogins returns the logins of the systemd service that this user may use.
func (a *App) serviceLogins() []string {
	if !a.standsForService() {
		return nil
	}
	return ListServiceLogins()
}

// ListServiceLogins returns the logins of ashlar-server.service.
func ListServiceLogins() []string {
	folders := []loginFolder{{dir: serviceFolder}}
	// With encryption, the login may be kept off the system disk.
	if private := findTemporaryFolderOfOwner(serviceFolder); private != "" {
		folders = append(folders, loginFolder{dir: filepath.Join(private, scopeOf(filepath.Join(serviceFolder, "config.yaml")))})
	}
	return listLogins(folders)
}

// ServerMemories returns the folders in which the servers of this machine have recorded their disks.
func (a *App) ServerMemories() []string {
	if a.standsForService() {
		return []string{filepath.Join(serviceFolder, "servers"), a.ServerMemory()}
	}
	return []string{a.ServerMemory()}
}

// roleHomes are the state folders of the units of single roles.
var roleHomes = []string{"/var/lib/ashlar-meta", "/var/lib/ashlar-block", "/var/lib/ashlar-s3"}

// MemoryIn returns the folder in which the servers of the user with this home folder keep their records.
func MemoryIn(home string) string { return filepath.Join(home, ".config", "ashlar", "servers") }

// RoleMemory returns the folder in which a single role records its start. The user of a shipped unit need not have the
// state folder as its home.
func (a *App) RoleMemory(hasUnit bool) string {
	if state, _ := a.Env("STATE_DIRECTORY"); hasUnit && slices.Contains(roleHomes, state) {
		return MemoryIn(state)
	}
	return a.ServerMemory()
}

// RoleMemories returns the folders in which single roles may have recorded their starts. Only root and the user of a
// unit can read that unit's.
func (a *App) RoleMemories() []string {
	memories := []string{a.ServerMemory()}
	if os.Geteuid() != 0 || a.standsForService() {
		for _, home := range roleHomes {
			memories = append(memories, MemoryIn(home))
		}
	}
	return memories
}

// Volumes returns the folders in which a container of Ashlar's images may have the disks of a single role.
func (a *App) Volumes() []string {
	if home, _ := a.Env("XDG_CONFIG_HOME"); home != imageConfigHome {
		return nil
	}
	data, _ := filepath.Glob("/data*")
	disks, _ := filepath.Glob("/disk*")
	return append(data, disks...)
}

// ConfiguredFolders returns the disks of a server that has left no record: the volumes of a container, or those that
// the settings of the systemd service name, as arguments of `ashlar server`.
func (a *App) ConfiguredFolders() (folders []string) {
	if home, _ := a.Env("XDG_CONFIG_HOME"); home == imageConfigHome {
		for _, pattern := range imageMarkers {
			markers, _ := filepath.Glob(pattern)
			for _, marker := range markers {
				folders = append(folders, filepath.Dir(marker))
			}
		}
		return folders
	}
	settings, _ := os.ReadFile(serviceSettings)
	for line := range strings.Lines(string(settings)) {
		if value, found := strings.CutPrefix(strings.TrimSpace(line), "ASHLAR_DISKS="); found {
			folders = strings.Fields(strings.Trim(value, `"'`))
		}
	}
	// The package names this folder also on machines that run other roles.
	if slices.Equal(folders, []string{serviceData}) && !isReadable(serviceData) {
		return nil
	}
	return folders
}

// NamesCluster reports whether the user has chosen a cluster, which need not be that of this machine's server.
func (a *App) NamesCluster() bool {
	return a.hasGivenEndpoints || a.isLoggedIn() && a.login == a.loginFile()
}

// NamesEndpoints reports whether the user has chosen the metaservers, as opposed to those of a login.
func (a *App) NamesEndpoints() bool { return a.hasGivenEndpoints }

// hintForSilence says what to do if no metaserver responds. Only somebody without any store is sent to `ashlar dev`.
func (a *App) hintForSilence() string {
	hasRecord := slices.ContainsFunc(a.ServerMemories(), isReadable)
	switch {
	case hasRecord || a.isLoggedIn():
		return "`ashlar doctor` finds the cause, also on a machine whose server has stopped"
	case a.hasGivenEndpoints:
		return "check --endpoints or ASHLAR_ENDPOINTS, which take addresses separated by commas; `ashlar doctor` on a server's machine finds the cause"
	case isReadable(filepath.Dir(serviceSettings)) || len(a.ConfiguredFolders()) > 0:
		return "if this machine has a server, run `ashlar doctor` as root or as the server's user; otherwise use `ashlar login`"
	}
	return hintForNewcomer
}

const hintForNewcomer = "if you have a store, use `ashlar login`, or run `ashlar doctor FOLDER...` on its disks. " +
	"If you have none yet, `ashlar dev` starts a cluster on this machine"

// HintForDoctor says what to do if no metaserver responds to `ashlar doctor`, and that finds no cause.
// The usual hints would only lead back to it.
func (a *App) HintForDoctor() string {
	const readLog = "a server that does not start says why in its log, such as `journalctl -u 'ashlar*'`; "
	if a.hintForSilence() == hintForNewcomer {
		return readLog + hintForNewcomer
	}
	return readLog + "on its machine, as root or as its user, `ashlar doctor FOLDER...` examines its disks. " +
		"If the cluster has moved, correct --endpoints or ASHLAR_ENDPOINTS, or use `ashlar login`"
}
