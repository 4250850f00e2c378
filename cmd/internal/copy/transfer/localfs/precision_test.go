package localfs

import (
	"io/fs"
	"testing"
	"time"
)

// A folder that was copied to Windows must count as the same at the next copy.
func TestWindowsComparesOnlyWhatItKeeps(t *testing.T) {
	p := windowsPrecision
	for reported, want := range map[fs.FileMode]fs.FileMode{0o666: 0o644, 0o444: 0o444, fs.ModeDir | 0o777: defaultDirMode} {
		if got := p.modeOf(reported); got != want {
			t.Errorf("%v is stored as %v, want %v", reported, got, want)
		}
	}
	if !p.isSameMode(0o644, 0o700) || p.isSameMode(0o644, 0o444) || unixPrecision.isSameMode(0o644, 0o640) {
		t.Error("Windows must compare the owner's write bit, and Unix all bits")
	}
	stored, kept := time.Unix(1e9, 123456789), time.Unix(1e9, 123456700)
	if !p.isSameTime(stored, kept) || p.isSameTime(stored, kept.Add(100)) || unixPrecision.isSameTime(stored, kept) {
		t.Error("Windows must compare times in steps of 100 ns, and Unix exactly")
	}
}

func TestWindowsFoldsNames(t *testing.T) {
	if foldWindowsName(`Docs.\Read me. `) != foldWindowsName(`docs\READ ME`) {
		t.Error("two spellings of one file count as two files")
	}
	if foldWindowsName(`docs\.profile`) == foldWindowsName(`docs\profile`) {
		t.Error("two files count as one")
	}
}
