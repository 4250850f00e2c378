//lint:file-ignore SA1019 Released programs use these names.

package released_test

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// 0c14d28 or 11bdf3a3 had these names, and 206c23f9 lacked them.
var (
	_ = blockserver.Config{MaxRequests: blockserver.DefaultMaxRequests, MaxConnsPerAddress: blockserver.DefaultMaxConnsPerAddress}
	_ = metaserver.Config{Concurrency: metaserver.DefaultConcurrency, ConnsPerAddress: metaserver.DefaultConnsPerAddress}
	_ = api.Config{ReadTimeout: api.DefaultReadTimeout}
	_ = rpc.ServerConfig{StreamBodies: true}

	_ uint32                                        = metaserver.FeatureLevel
	_ string                                        = api.BackupKeyMetadata
	_ time.Duration                                 = api.DefaultReadTimeout
	_ func(net.Listener, *slog.Logger) net.Listener = rpc.Patient
	_ func(*fasthttp.RequestCtx) string             = rpc.RawPath
	_ func(*record.Entry, []byte) error             = (*record.Entry).UnmarshalLevel1
)

// TestDeprecatedNames uses those of them that do more than pass their arguments on.
func TestDeprecatedNames(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	for _, err := range []error{bundle.MakeDir(dir), bundle.WriteFile(dir, "file", []byte("content")), bundle.SyncDir(dir)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(filepath.Join(dir, "file")); string(got) != "content" {
		t.Errorf("read %q, %v", got, err)
	}

	grant, err := access.ParseGrant("read:photos")
	if err != nil {
		t.Fatal(err)
	}
	holder := keys.Holder{ID: "key", Grants: access.Grants{grant}}
	read, write := access.Need{Verb: access.Read, Bucket: "photos", Name: "cat"}, access.Need{Verb: access.Write, Bucket: "photos", Name: "cat"}
	if err := holder.Check(read); err != nil {
		t.Errorf("a granted read: %v", err)
	}
	if err := holder.Check(read, write); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a write without a grant: %v", err)
	}
	if holder.Policy = new(access.Policy); protocol.KindOf(holder.Check(read)) != protocol.Unauthorized {
		t.Error("Check passed over a policy, which may deny the read")
	}
}
