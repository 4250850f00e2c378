package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// leftKeys is the JSON about the keys whose secrets a user may still know.
type leftKeys struct {
	ValidKeys     []report.Key `json:"valid_keys,omitempty"`
	RevokedKeys   []report.Key `json:"revoked_keys,omitempty"`
	UnknownMakers int          `json:"keys_of_unknown_makers,omitempty"`
}

// dismissal lists or revokes those keys, after a command has taken a user's access away.
type dismissal struct {
	a       *app.App
	revokes bool
	// withOwn adds the user's own keys. isFinal is set if the command cannot be repeated.
	withOwn, isFinal bool
}

func (d *dismissal) bind(cmd *cobra.Command, usage string) {
	cmd.Flags().BoolVar(&d.revokes, "revoke-keys", false, usage)
}

// run does nothing unless x is a user.
func (d *dismissal) run(ctx context.Context, c *admin.Client, x *pb.Identity) (out leftKeys, err error) {
	if x.GetKind() != identities.User {
		return out, nil
	}
	keys, unknown, err := identitysetting.ListKnownKeys(ctx, c, x, d.withOwn)
	// The caller may just have ended its own access.
	if !d.revokes && protocol.KindOf(err) == protocol.Unauthorized {
		d.a.Screen.Warn("any keys that the user has made for others stay valid, and are not listed: " + protocol.AsError(err).Detail)
		return out, nil
	}
	if err != nil {
		return out, app.WithHint(err, "the change was made, but any keys that the user has made for others stay valid; check `ashlar key list`")
	}
	out.UnknownMakers = unknown
	valid := keys
	if d.revokes {
		own, _ := d.a.Key() // The client was opened with it.
		valid, err = identitysetting.RevokeKeys(ctx, c, keys, own.ID)
	}
	for _, key := range keys {
		if !d.revokes || slices.Contains(valid, key) {
			out.ValidKeys = append(out.ValidKeys, report.KeyOf(key, ""))
		} else {
			out.RevokedKeys = append(out.RevokedKeys, report.KeyOf(key, ""))
		}
	}
	d.print(x, out)
	return out, err
}

func (d *dismissal) print(user *pb.Identity, keys leftKeys) {
	for _, key := range keys.RevokedKeys {
		d.a.Screen.Notef("revoked key %s", describeLeftKey(key))
	}
	if len(keys.ValidKeys) > 0 {
		d.a.Screen.Warn(text.SafeName(user.GetName()) + " may know the secrets of these keys, which are not revoked:")
		for _, key := range keys.ValidKeys {
			d.a.Screen.Notef("  %s", describeLeftKey(key))
		}
		next := "Then repeat this command with --revoke-keys to revoke the rest."
		if d.isFinal {
			next = "Revoke the rest with `ashlar key revoke ID`."
		}
		d.a.Screen.Notef("Give those that are still needed a new secret with `ashlar key rotate ID`. %s", next)
	}
	d.a.Screen.Warn(identitysetting.WarnOfUnknownMakers(keys.UnknownMakers)...)
}

func describeLeftKey(key report.Key) string {
	rights := cmp.Or(strings.Join(key.Allow, " "), "by policy")
	if key.User != "" {
		rights = "of user " + key.User
	}
	return text.SafeName(fmt.Sprintf("%s (%s)", strings.TrimSpace(key.ID+" "+key.Name), rights))
}
