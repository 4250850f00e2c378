package admin

import (
	"context"
	"iter"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SignInProviders returns the OIDC providers at which people can sign in to the console.
func (a *Client) SignInProviders(ctx context.Context) ([]*pb.SignInProvider, error) {
	resp, err := call[pb.SignInListAnswer](ctx, a, protocol.PathSignInList, &pb.SignInListRequest{})
	return resp.GetProviders(), err
}

// BeginSignIn returns the address at which a browser signs in.
func (a *Client) BeginSignIn(ctx context.Context, q *pb.SignInBeginRequest) (string, error) {
	resp, err := call[pb.SignInBeginAnswer](ctx, a, protocol.PathSignInBegin, q)
	return resp.GetUrl(), err
}

// FinishSignIn exchanges the code that a browser has brought back for the person's temporary credentials. A code works once.
// With q.Renewal, it asks the provider about that person again.
func (a *Client) FinishSignIn(ctx context.Context, q *pb.SignInFinishRequest) (*pb.SignInFinishAnswer, error) {
	return call[pb.SignInFinishAnswer](ctx, a, protocol.PathSignInFinish, q)
}

// CreateOwnKey is CreateKey for a client with the credentials of FinishSignIn. The key has the person's rights, within
// its own grants if it has any. It is suspended if the person does not sign in for too long.
func (a *Client) CreateOwnKey(ctx context.Context, q *pb.KeyCreateRequest) (*pb.KeyCreateAnswer, error) {
	return call[pb.KeyCreateAnswer](ctx, a, protocol.PathOwnKeyCreate, &pb.KeyCreateRequest{
		Name: q.GetName(), Grants: q.GetGrants(), Policy: q.GetPolicy(), KeepMs: q.GetKeepMs(),
		Id: access.MakeID([10]byte(securerandom.Bytes(10))), Secret: drawSecret(),
	})
}

// OwnKeys is like KeysAfter, but lists the access keys of the signed-in user.
func (a *Client) OwnKeys(ctx context.Context, after string) iter.Seq2[*pb.KeyInfo, error] {
	return func(yield func(*pb.KeyInfo, error) bool) {
		a.listKeys(ctx, protocol.PathOwnKeyList, &pb.KeyListRequest{After: after}, yield)
	}
}

// RevokeOwnKey revokes a key from CreateOwnKey.
func (a *Client) RevokeOwnKey(ctx context.Context, id string) error {
	_, err := call[pb.KeyRevokeAnswer](ctx, a, protocol.PathOwnKeyRevoke, &pb.KeyRevokeRequest{Id: id})
	return err
}
