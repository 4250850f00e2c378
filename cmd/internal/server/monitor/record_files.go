package monitor

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// roleFolder has the records of single roles, in the memory folder.
	roleFolder = "roles"
	// startSuffix ends the name of the record of an `ashlar server`, which is beside the list of its disks.
	startSuffix = ".start"
	// refusedFile has the last failed start of an `ashlar server` that has no such list.
	refusedFile = "refused" + startSuffix
	// socketTimeout bounds a connection to a control socket.
	socketTimeout = time.Second
	// forgetAfter is how long a failed start by hand is reported, if that server has never served.
	forgetAfter = time.Hour
)

// recordFile repeats the user where release 0.7 has that of `ashlar server`.
type recordFile struct {
	Record
	UID int `json:"uid"`
	GID int `json:"gid"`
}

// Save writes the record of this process to its File. It blocks while that disk hangs.
func (r Record) Save() error {
	content, err := json.MarshalIndent(recordFile{r, r.User.UID, r.User.GID}, "", "  ")
	if err != nil {
		return err
	}
	if err := durablefile.MakeDir(filepath.Dir(r.File)); err != nil {
		return err
	}
	return durablefile.Replace(r.File, content)
}

// readRecord returns the zero Record if the file cannot be read.
func readRecord(file string) Record {
	var f recordFile
	info, err := os.Stat(file)
	content, _ := os.ReadFile(file)
	if err != nil || json.Unmarshal(content, &f) != nil {
		return Record{}
	}
	f.File, f.saved = file, info.ModTime()
	f.User = cmp.Or(f.User, &disks.Owner{UID: f.UID, GID: f.GID})
	return f.Record
}

// ReadRecords returns the records of all servers in a memory folder, as far as it can read them. It touches no disk of a
// server, but blocks while that of the folder hangs.
func ReadRecords(memory string) (all []Record) {
	for _, m := range disks.Recall(memory) {
		r := readRecord(filepath.Join(memory, m.Machine.String()+startSuffix))
		r.machine, r.HasServed = m, true
		if len(r.Folders) == 0 {
			for _, e := range m.Disks {
				r.Folders = append(r.Folders, e.Path)
			}
		}
		all = append(all, r)
	}
	if r := readRecord(filepath.Join(memory, refusedFile)); len(r.Folders) > 0 {
		all = append(all, r)
	}
	dir := filepath.Join(memory, roleFolder)
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".json" {
			continue
		}
		if r := readRecord(filepath.Join(dir, f.Name())); r.Role != "" {
			r.isListening = mayListen(r.File)
			all = append(all, r)
		}
	}
	return all
}

// mayListen also is true if the disk hangs, because a connection changes the access time of the socket.
func mayListen(file string) bool {
	isListening, err := hung.Call(new(hung.Guard), socketTimeout, func() (bool, error) { return control.IsListening(file), nil })
	return isListening || err != nil
}

// NameRecord returns the file for the record of a single role. Two that can run at the same time get different ones.
func (s Start) NameRecord(memory string) string {
	key := s.Address
	if len(s.Folders) > 0 {
		key = slices.Min(s.Folders)
	}
	sum := sha256.Sum256([]byte(key))
	return filepath.Join(memory, roleFolder, fmt.Sprintf("%s-%x.json", s.Role, sum[:4]))
}

// SaveServer keeps the record of an `ashlar server` in the memory folder, for the machine with this id. The zero id stands
// for one that the folder does not know. Only advice depends on it, so a failure is ignored.
func (r Record) SaveServer(memory string, id protocol.ID) {
	if memory == "" {
		return
	}
	r.File = filepath.Join(memory, refusedFile)
	disks.AwaitAtMost(disks.Timeout, func() {
		if !id.IsZero() {
			_ = os.Remove(r.File)
			r.File = filepath.Join(memory, id.String()+startSuffix)
		}
		_ = r.Save()
	})
}

// NoteRefused records that a start on other folders has failed at the address of this server, unless it runs.
func (r Record) NoteRefused(folders []string, cause error) {
	if !r.isListening {
		r.Ending = Ending{Error: protocol.AsError(cause).Detail, RefusedFolders: folders}
		_ = r.Save() // only advice depends on it
	}
}

// ForgetCorrected deletes the records that end when this server serves: those of its address or its unit, and those of
// failed first starts by hand. If the cluster misses one of these servers, its own findings say so.
func (s Start) ForgetCorrected(memory string) {
	for _, r := range ReadRecords(memory) {
		hasSameUnit := r.Role == s.Role && r.Place.Unit != nil && s.Place.Unit != nil && r.Place.Unit.Name == s.Place.Unit.Name
		isFailedByHand := r.Role != "" && !r.HasServed && r.Place.Unit == nil
		isCorrected := r.hasAddressOf(s) || hasSameUnit || isFailedByHand
		if isCorrected && !r.isListening && r.File != s.NameRecord(memory) {
			_ = os.Remove(r.File) // the next start tries again
		}
	}
}

// FindFormerRuns returns the record of this role's last run, and the other files that its new record replaces.
func (s Start) FindFormerRuns(memory string) (former Record, obsolete []string) {
	file := s.NameRecord(memory)
	for _, r := range ReadRecords(memory) {
		isFailedAttempt := r.hasAddressOf(s) && !r.HasServed
		isReplaced := r.isSameServer(s) || isFailedAttempt || r.isAbandoned()
		if !isReplaced || r.isListening || r.Role == "" {
			continue
		}
		if r.sharesFolder(s) || r.File == file {
			former = r
		}
		if r.File != file {
			obsolete = append(obsolete, r.File)
		}
	}
	return former, obsolete
}

func (s Start) sharesFolder(other Start) bool {
	return slices.ContainsFunc(s.Folders, func(dir string) bool { return slices.Contains(other.Folders, dir) })
}

// isSameServer reports whether two starts are those of one server, unless both run.
func (s Start) isSameServer(other Start) bool {
	return s.Role == other.Role && (s.Role == diagnosis.Gateway || s.sharesFolder(other))
}

func (s Start) hasAddressOf(other Start) bool {
	return s.Role == other.Role && s.Address == other.Address && !strings.HasSuffix(s.Address, ":0")
}

// isAbandoned reports whether the record is that of a failed first start which says nothing about the present: nobody
// has repeated it by hand, or the settings of its unit have changed since.
func (r Record) isAbandoned() bool {
	if r.HasServed {
		return false
	}
	if r.Place.Unit == nil {
		return time.Since(r.saved) > forgetAfter
	}
	settings, err := os.Stat(r.Place.Unit.EnvironmentFile)
	return err == nil && settings.ModTime().After(r.saved)
}
