package metadamage

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

const (
	// repairsFile is a JSON array of Repair in a metaserver's folder. It is only displayed, so it may be lost.
	repairsFile = "repairs.json"
	// maxRepairs bounds the repairs that a folder remembers, maxDamage the bytes of each description, and maxRepairsFile
	// the bytes that are read.
	maxRepairs, maxDamage, maxRepairsFile = 8, 1 << 10, 256 << 10
)

// Repair is damage that a server has overcome by itself. It is reported, because the disk may be failing.
type Repair struct {
	Time   time.Time `json:"time"`
	Damage string    `json:"damage"`
	// Folder had the damage. It is empty for the folder that keeps this record.
	Folder string `json:"folder,omitempty"`
	// OldFiles is the result of MoveAside, if the repair needed that.
	OldFiles string `json:"old_files,omitempty"`
}

// Record adds repairs to those of the metaserver in dir, which must have its identity file. Calls must not overlap.
func Record(dir string, repairs ...Repair) error {
	all := Repairs(dir)
	for _, r := range repairs {
		r.Damage = strings.ToValidUTF8(r.Damage[:min(len(r.Damage), maxDamage)], "")
		all = append(all, r)
	}
	body, err := json.Marshal(all[max(0, len(all)-maxRepairs):])
	if err != nil {
		return err
	}
	return durablefile.Replace(filepath.Join(dir, repairsFile), append(body, '\n'))
}

// Repairs returns the latest repairs of the metaserver in dir, the oldest first; none if they cannot be read.
func Repairs(dir string) (all []Repair) {
	f, err := os.Open(filepath.Join(dir, repairsFile))
	if err != nil {
		return nil
	}
	defer f.Close()
	if json.NewDecoder(io.LimitReader(f, maxRepairsFile)).Decode(&all) != nil {
		return nil
	}
	return all[max(0, len(all)-maxRepairs):]
}
