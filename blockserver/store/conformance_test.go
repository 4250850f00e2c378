package store_test

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestConformanceReal(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(t testing.TB) (durable.FS, string) {
		dir := t.TempDir()
		fs, err := durable.OpenReal(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := fs.Close(); err != nil {
				t.Error(err)
			}
		})
		return fs, dir
	})
}

func TestConformanceCrashFS(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(testing.TB) (durable.FS, string) {
		return crashfs.New(crashfs.Config{}), "memory"
	})
}

func TestConformanceWithoutSyncAll(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	storetest.Run(t, func(testing.TB) (durable.FS, string) {
		return withoutSyncAll{crashfs.New(crashfs.Config{})}, "memory"
	})
}

func TestConformanceWithoutJournal(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	storetest.Run(t, func(testing.TB) (durable.FS, string) {
		return withoutJournal{crashfs.New(crashfs.Config{})}, "memory"
	})
}
