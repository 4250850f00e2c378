// Package storetest is the conformance suite of package store: what a node's store must do
// on any durable.FS, with one test for each rule.
//
// Run takes a function that makes empty disks, and checks every rule on new disks. The
// tests use a store only through its exported methods. They read and damage its files
// through the durable.FS below it. They simulate no crashes; the tests of package store do
// that, with package crashfs.
//
// Invariants: a rule uses no clock, and prints the seed of any random choice. It leaves
// nothing behind except what the function that made the disks cleans up.
//
// The package also has what tests of real file systems share: RunOrSkip, Unmount and
// StopFileSystem.
//
// This package serves the tests of Ashlar's own servers. It is not a supported API for other programs.
package storetest

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// Maker returns an empty file system for a disk, and a path that names the disk. It is
// called once for every disk.
type Maker func(t testing.TB) (fs durable.FS, path string)

// Run checks every rule on disks that make returns.
func Run(t *testing.T, make Maker) { run(t, make, atrest.Keys{}) }

// RunEncrypted is Run with a root key, so that the disks are encrypted.
func RunEncrypted(t *testing.T, make Maker) { run(t, make, atrest.Keys{Root: atrest.NewRootKey()}) }

func run(t *testing.T, make Maker, keys atrest.Keys) {
	for _, rule := range []struct {
		name  string
		check func(t *testing.T, b *Bed)
	}{
		{"PutGet", putGet},
		{"PutRefusals", putRefusals},
		{"PutWithoutChecksum", putWithoutChecksum},
		{"NotRegistered", notRegistered},
		{"AdoptOnce", adoptOnce},
		{"VersionOnlyGrows", versionOnlyGrows},
		{"AcksAreCounted", acksAreCounted},
		{"DeleteBelow", deleteBelow},
		{"BadIsAbsentFirst", badIsAbsentFirst},
		{"GetNeverServesBad", getNeverServesBad},
		{"QuarantineByHand", quarantineByHand},
		{"ScrubFindsDamage", scrubFindsDamage},
		{"ScrubWalksEveryFolder", scrubWalksEveryFolder},
		{"ForeignFilesStay", foreignFilesStay},
		{"ListInOrder", listInOrder},
		{"ListTellsStates", listTellsStates},
		{"OneLockPerHash", oneLockPerHash},
		{"FullIsTyped", fullIsTyped},
		{"SweepAtOpen", sweepAtOpen},
		{"SeveralDisks", severalDisks},
		{"UnmountedIsNotEmpty", unmountedIsNotEmpty},
		{"MissingDisk", missingDisk},
		{"ForgottenDisk", forgottenDisk},
		{"NewDiskBesideMissing", newDiskBesideMissing},
		{"ManifestsStay", manifestsStay},
		{"OneOwner", oneOwner},
		{"Canceled", canceledEarly},
	} {
		t.Run(rule.name, func(t *testing.T) { rule.check(t, newBed(t, make, keys)) })
	}
}
