package minioadmin

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/api/iam"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Service manages identities and keys. Each method authorizes the caller of its context.
type Service interface {
	iam.Service
	ImportKey(context.Context, *pb.KeyImportRequest) (*pb.KeyImportAnswer, error)
	ListNodes(context.Context) (*pb.NodeListAnswer, error)
	ListUsage(context.Context, *pb.BucketListRequest) (*pb.UsageAnswer, error)
}

// Call is a MinIO admin API request whose signer may manage the identities of its own tenant.
type Call struct {
	// Name is the name of the API call, as defined in package miniocall.
	Name   string
	Params awsquery.Params
	Body   []byte
	// Caller has signed the call with Secret.
	Caller access.Principal
	Secret access.Key
}

// Server serves MinIO admin API calls. Create it with New.
type Server struct {
	service  Service
	now      func() time.Time
	deriving chan struct{}
	queued   atomic.Int32
}

// New returns a Server that uses service, and the wall clock now.
func New(service Service, now func() time.Time) *Server {
	return &Server{service: service, now: now, deriving: make(chan struct{}, maxDerivations)}
}

type request struct {
	*Server
	Call
	ctx context.Context
	// key is nil until a body is decrypted.
	key *bodyKey
}

type object = map[string]any

// encrypted marks a result that clients expect to be encrypted.
type encrypted object

// handlers has the parameters of each call, separated by spaces. serve returns nil for an empty response.
var handlers = map[string]struct {
	required, optional string
	serve              func(*request) (any, error)
}{
	"ServerInfo": {"", "metrics", showServer},

	"AddUser":       {"accessKey", "", addUser},
	"UserInfo":      {"accessKey", "", showUser},
	"ListUsers":     {"", "", listUsers},
	"SetUserStatus": {"accessKey status", "", setUserStatus},
	"RemoveUser":    {"accessKey", "", removeUser},

	"UpdateGroup":    {"", "", updateGroup},
	"GroupInfo":      {"group", "", showGroup},
	"ListGroups":     {"", "", listGroups},
	"SetGroupStatus": {"group status", "", setGroupStatus},

	"AddPolicy":    {"name", "", addPolicy},
	"PolicyInfo":   {"name", "v", showPolicy},
	"ListPolicies": {"", "", listPolicies},
	"RemovePolicy": {"name", "", removePolicy},
	"AttachPolicy": {"", "", attachPolicies},
	"DetachPolicy": {"", "", detachPolicies},
	"SetPolicy":    {"userOrGroup isGroup", "policyName", setPolicies},

	"AddServiceAccount":    {"", "", addServiceAccount},
	"ServiceAccountInfo":   {"accessKey", "", showServiceAccount},
	"ListServiceAccounts":  {"", "user", listServiceAccounts},
	"UpdateServiceAccount": {"accessKey", "", updateServiceAccount},
	"RemoveServiceAccount": {"accessKey", "", removeServiceAccount},
}

// Serve runs a call, and returns the body of its response. Its errors are those of an [awsquery.Handler].
func (s *Server) Serve(ctx context.Context, c Call) ([]byte, error) {
	h, found := handlers[c.Name]
	if !found {
		return nil, protocol.Errorf(protocol.Unsupported, "this metaserver does not serve the call %q; upgrade all metaservers", c.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Params)) {
		if !slices.Contains(strings.Fields(h.required+" "+h.optional), name) {
			return nil, invalid("the parameter %.64q of %s is not supported; leave it out", name, c.Name)
		}
	}
	if err := c.Params.Require(strings.Fields(h.required)...); err != nil {
		return nil, err
	}
	r := &request{Server: s, Call: c, ctx: ctx}
	result, err := h.serve(r)
	if kind := protocol.KindOf(err); kind == protocol.Conflict || kind == protocol.PreconditionFailed {
		return nil, conflict("%s", protocol.AsError(err).Detail)
	}
	if err != nil || result == nil {
		return nil, err
	}
	return r.encode(result)
}

func (r *request) encode(result any) ([]byte, error) {
	text, err := json.Marshal(result)
	if _, encrypts := result.(encrypted); err != nil || !encrypts {
		return text, err
	}
	if r.key == nil {
		if r.key, err = r.deriveKey(r.ctx, r.Secret, securerandom.Bytes(saltSize)); err != nil {
			return nil, err
		}
	}
	return r.key.encrypt(text)
}

// decode reads the encrypted JSON body into v.
func (r *request) decode(v any) error {
	salt, err := readSalt(r.Body)
	if err != nil {
		return err
	}
	if r.key, err = r.deriveKey(r.ctx, r.Secret, salt); err != nil {
		return err
	}
	text, err := r.key.decrypt(r.Body)
	if err != nil {
		return err
	}
	return parseJSON(text, v)
}

func parseJSON(text []byte, v any) error {
	if !json.Valid(text) { // A syntax error could quote a part of a secret.
		return invalid("the body must be JSON")
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields() // An unknown field may be a restriction.
	if err := decoder.Decode(v); err != nil {
		return invalid("the body is not supported: %.200s", err)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return awsquery.Errorf(http.StatusBadRequest, "XMinioAdminInvalidArgument", format, args...)
}

func conflict(format string, args ...any) error {
	return awsquery.Errorf(http.StatusConflict, "Conflict", format, args...)
}

// parseStatus parses an account status. An empty status means enabled.
func parseStatus(status string) (disabled bool, err error) {
	switch status {
	case "", "enabled", "on":
		return false, nil
	case "disabled", "off":
		return true, nil
	}
	return false, invalid("the status must be enabled or disabled, not %.64q", status)
}

func date(unixMs int64) time.Time { return time.UnixMilli(unixMs).UTC() }
