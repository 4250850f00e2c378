package serve

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
)

func TestALogNamesTheFileOfTheRecoveryKey(t *testing.T) {
	var public []byte
	lacking := invitation{}
	lacking.LacksRecoveryKey = true
	lacking.PutRecoveryKey = func(_ context.Context, key []byte) error {
		public = key
		return nil
	}
	folder := filepath.Join(t.TempDir(), "settings")

	encrypted := lacking
	encrypted.IsEncrypted = true
	err := encrypted.saveRecoveryKey(t.Context(), folder)
	if err != nil || public != nil {
		t.Fatalf("a file can open encrypted disks: %q, %v", encrypted.RecoveryKeyFile, err)
	}

	err = lacking.saveRecoveryKey(t.Context(), folder)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(lacking.RecoveryKeyFile)
	if err != nil {
		t.Fatal(err)
	}
	key, err := sealed.ParseKey(string(text))
	if err != nil || !bytes.Equal(key.Public(), public) {
		t.Fatalf("the file does not have the cluster's key: %v", err)
	}
	if log := lacking.describe(asServices); strings.Contains(log, key.Text()) || !strings.Contains(log, lacking.RecoveryKeyFile) {
		t.Errorf("the log is:\n%s", log)
	}
}

func TestTheRecoveryKeyIsNotSavedBesideTheMetadata(t *testing.T) {
	disk := t.TempDir()
	if folder := findRecoveryKeyFolder(&app.App{ConfigFile: filepath.Join(disk, "home", "config.yaml")}, filepath.Join(disk, "meta")); folder != "" {
		t.Errorf("the key goes to %s", folder)
	}
}
