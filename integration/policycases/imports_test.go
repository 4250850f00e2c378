//go:build scenarios

package policycases

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testImports: no verb lets a key choose an id or a date.
func (c *cluster) testImports(t *testing.T) {
	ctx := t.Context()
	most := c.setUp(t, "imports", Case{Versioned: true, Keys: []Key{{Name: "most", Allow: "all,purge,retain,bypass,configure:BUCKET"}}})["most"]
	for _, one := range []struct {
		who  *client.Client
		want protocol.Kind
	}{{most, protocol.Unauthorized}, {c.operator, 0}} {
		date := time.Unix(1, 0)
		wantKind(t, "an object", errorOf(one.who.Put(ctx, "imports", "a", strings.NewReader("x"), client.Importing(client.Import{VersionID: "a", Modified: date}))), one.want)
		wantKind(t, "a marker", errorOf(one.who.ImportMarker(ctx, "imports", "a", client.Import{VersionID: "b", Modified: date})), one.want)
		wantKind(t, "the cursors", errorOf(one.who.Cursors(ctx, "imports")), one.want)
	}
}
