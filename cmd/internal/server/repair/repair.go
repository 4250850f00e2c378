package repair

import (
	"log/slog"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// Stopped names the folders of a machine whose server does not run.
type Stopped struct {
	// Folders are those of all disks, also of metadata disks. The paths in the machine record are not used, because those
	// of a copy lead to the original.
	Folders []string
	// Keys and Memory are as in disks.Config.
	Keys   atrest.Keys
	Memory string
}

func (s Stopped) newSet(isBrief bool) *disks.Set {
	cfg := disks.Config{Keys: s.Keys, Memory: s.Memory, IsBrief: isBrief, Logger: slog.New(slog.DiscardHandler)}
	for _, f := range s.Folders {
		cfg.Disks = append(cfg.Disks, store.Dir{Path: f})
	}
	return disks.NewSet(cfg, disks.NewSurvey(disks.SurveyTimeout))
}

// repairer examines and repairs one set of disks, on which no role runs.
type repairer struct {
	disks *disks.Set
	keys  atrest.Keys
	log   *slog.Logger
	// witness knows the last log entry that this machine has seen.
	witness *readonly.Witness
	// basePort is that of the command line; 0 if it is unknown.
	basePort int
	// repaired describes the small files that were replaced.
	repaired []string
}

func newRepairer(set *disks.Set) *repairer {
	return &repairer{disks: set, keys: set.Config().Keys, log: set.Config().Logger}
}

// openStopped repairs lost markers, and locks the disks.
func (rp *repairer) openStopped() error {
	folders, err := rp.disks.InspectNamed()
	if err != nil {
		return err
	}
	err = rp.repairMarkers(folders)
	if err != nil {
		return err
	}
	err = rp.disks.OpenStopped(folders)
	if err != nil {
		return err
	}
	rp.witness = readonly.OpenWitness(rp.disks.WitnessFile(), nil)
	return nil
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}
