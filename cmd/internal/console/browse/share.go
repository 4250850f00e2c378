package browse

import (
	"context"
	"strings"
	"time"
	"unicode"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

type sharedURL struct {
	URL   string
	Until time.Time
	// KeyID is the key that has signed the URL. HasOwnKey is set if that key was made for this URL alone.
	KeyID     string
	HasOwnKey bool
	// Warning says why others may not reach the URL.
	Warning string
}

func explainNoSharing(r *web.Request) string {
	switch {
	case r.S3.Endpoint == "":
		return "A presigned URL must point to an S3 gateway, and this console knows none. `ashlar share --gateway URL` makes one for any gateway."
	case r.S3.Key.ID == "" && !r.Who.Operator && r.Who.User == "":
		return "A presigned URL must be signed with a key. Sign in with one that may read this object."
	}
	return ""
}

func share(r *web.Request) error {
	v, err := readObject(r)
	if err != nil {
		return err
	}
	if v.CannotShare != "" {
		return protocol.Errorf(protocol.Unsupported, "%s", v.CannotShare)
	}
	valid, err := text.ParseDuration(r.PostFormValue("for"))
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	key := r.S3.Key
	if key.ID == "" {
		if key, err = createShareKey(r, v, valid); err != nil {
			return err
		}
	}
	url, err := s3.Share(r.Context(), r.S3.HTTP, r.S3.Endpoint, key, v.Bucket, v.Name, valid)
	if err != nil {
		if key != r.S3.Key {
			revokeShareKey(r.DirectContext(), r.Direct, r.Who, key.ID)
		}
		return err
	}
	v.Shared = &sharedURL{URL: url, Until: time.Now().Add(valid), KeyID: key.ID, HasOwnKey: key != r.S3.Key, Warning: r.WarnOfEndpoint()}
	return v.render(r)
}

// createShareKey creates a key to presign a URL for a user who signed in with a link or through OIDC. The key expires
// with the URL. Its secret is never revealed, so it gives access only to this object, although its grant covers a
// prefix.
func createShareKey(r *web.Request, v objectView, valid time.Duration) (s3.OneKey, error) {
	prefix := v.Name
	if at := strings.IndexFunc(prefix, unicode.IsControl); at >= 0 { // no grant has these
		prefix = prefix[:at]
	}
	made, err := createKeyAs(r.DirectContext(), r.Direct, r.Who, &pb.KeyCreateRequest{
		Name: web.ShareKeyName, Owner: v.Settings.Owner, KeepMs: uint64(min(max(valid, time.Second), s3.MaxShare).Milliseconds()),
		Grants: []*pb.Grant{{Verbs: uint32(access.Read), Bucket: v.Bucket, Prefix: prefix}},
	})
	return s3.OneKey{ID: made.GetKey().GetId(), Secret: made.GetSecret()}, err
}

func createKeyAs(ctx context.Context, direct *client.Client, who web.Identity, q *pb.KeyCreateRequest) (*pb.KeyCreateAnswer, error) {
	c := admin.New(direct)
	if who.Operator {
		return c.CreateKey(ctx, q)
	}
	return c.CreateOwnKey(ctx, q)
}

// revokeShareKey revokes an access key that was created for a presigned URL. It ignores errors, because the key expires
// anyway.
func revokeShareKey(ctx context.Context, direct *client.Client, who web.Identity, id string) {
	c := admin.New(direct)
	revoke := c.RevokeOwnKey
	if who.Operator {
		revoke = c.RevokeKey
	}
	_ = revoke(context.WithoutCancel(ctx), id)
}
