package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/api/fleet"
	"github.com/ashlar/ashlar/metaserver/api/identity"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// operators are the roles that may change the cluster, and permanently delete objects from the trash.
const operators = trust.Admin | trust.Meta

// endpoint describes one route of the client port. It is an entry of the endpoints table.
type endpoint struct {
	path string
	// roles are the certificate roles that may call this path over TLS.
	roles trust.Roles
	// action is the permission that a client needs: on the request's objects if namesObjects is set, otherwise on at
	// least one object.
	action       access.Action
	namesObjects bool
	effects      effects
	// response is a nil message of the type that the handler returns.
	response any
	mount    func(*API, *rpc.Server)
}

// request is a pointer to the message Q.
type request[Q any] interface {
	*Q
	rpc.Message
}

// forClients returns an endpoint for the roles of rolesOfClientPath. needs authorizes a request before the handler runs, and the
// handler's command records which state the decision has read. If needs is nil, the client must be allowed the action
// on some object. The checks run before the handler. For a read-only route, needs uses the same view as the handler.
func forClients[Q any, PQ request[Q], A rpc.Message](
	path string, handler func(*API, context.Context, PQ) (A, error),
	action access.Action, does effects, needs func(*decider, access.Action, PQ) error, checks ...func(context.Context, PQ) error,
) endpoint {
	decide := func(d *decider, q PQ) error {
		if err := needs(d, action, q); err != nil {
			return err
		}
		if err := d.guardMove(q); err != nil {
			return err
		}
		return d.guardSource(q)
	}
	admit := func(d *decider, q PQ) (err error) {
		if needs == nil {
			err = d.requireSomewhere(action)
		} else if d.pending = func() error { return decide(d, q) }; !does.IsRead() {
			err = d.decideNow()
		}
		if err != nil {
			return err
		}
		if err := checkOwnBucket(d, q); err != nil {
			return err
		}
		for _, check := range checks {
			if err := check(d, q); err != nil {
				return err
			}
		}
		return nil
	}
	answer := func(a *API, ctx context.Context, q PQ) (none A, err error) {
		d, err := a.newDecider(ctx, needs != nil)
		if d.effects = does; err == nil {
			err = admit(d, q)
		}
		if err != nil {
			return none, err
		}
		ans, err := handler(a, d, q)
		if err == nil {
			err = d.decideNow() // a handler that has read nothing must not respond without a decision
		}
		return ans, err
	}
	var response A
	roles := rolesOfClientPath(path)
	return endpoint{path: path, roles: roles, action: action, namesObjects: needs != nil, effects: does, response: response, mount: func(a *API, s *rpc.Server) {
		count := a.cfg.Metrics.responseCounter(strings.TrimPrefix(path, "/v1/"))
		rpc.Handle(s, path, func(ctx context.Context, q PQ) (A, error) {
			ans, err := answer(a, limitProof(ctx, path), q)
			if err != nil {
				err = a.explainNotLeader(ctx, err)
			}
			count(err)
			return ans, err
		})
	}}
}

// forOperators returns an endpoint that takes an admin key, or an operator's certificate.
func forOperators[Q any, PQ request[Q], A rpc.Message](
	path string, handler func(*API, context.Context, PQ) (A, error), does effects, checks ...func(context.Context, PQ) error,
) endpoint {
	e := forClients(path, handler, access.Operate, does, nil, checks...)
	e.roles = operators
	return e
}

// forBlockservers returns an endpoint that takes only a blockserver's certificate.
func forBlockservers[Q any, PQ request[Q], A rpc.Message](path string, handler func(*API, context.Context, PQ) (A, error), does effects) endpoint {
	e := forOperators(path, handler, does)
	e.roles = trust.Block
	return e
}

// forMetaservers returns an endpoint that takes only a metaserver's certificate.
func forMetaservers[Q any, PQ request[Q], A rpc.Message](path string, handler func(*API, context.Context, PQ) (A, error), does effects) endpoint {
	e := forOperators(path, handler, does)
	e.roles = trust.Meta
	return e
}

// alsoFor returns e for the certificates of one more role.
func (e endpoint) alsoFor(role trust.Roles) endpoint {
	e.roles |= role
	return e
}

// inFleet adapts a handler of package fleet.
func inFleet[Q, A any](handler func(*fleet.Verbs, context.Context, Q) (A, error)) func(*API, context.Context, Q) (A, error) {
	return func(a *API, ctx context.Context, q Q) (A, error) { return handler(a.fleet, ctx, q) }
}

// inKeys adapts a handler of package keys.
func inKeys[Q, A any](handler func(*keys.Verbs, context.Context, Q) (A, error)) func(*API, context.Context, Q) (A, error) {
	return func(a *API, ctx context.Context, q Q) (A, error) { return handler(a.keys, ctx, q) }
}

// forManagers returns an endpoint of package identity. It requires an operator, or the grant "identity".
func forManagers[Q any, PQ request[Q], A rpc.Message](path string, handler func(*identity.Verbs, context.Context, PQ) (A, error), does effects) endpoint {
	return forClients(path, inIdentities(handler), access.ManageIdentities, does, nil)
}

// inIdentities adapts a handler of package identity.
func inIdentities[Q, A any](handler func(*identity.Verbs, context.Context, Q) (A, error)) func(*API, context.Context, Q) (A, error) {
	return func(a *API, ctx context.Context, q Q) (A, error) { return handler(a.identities, ctx, q) }
}

func (e endpoint) route() access.Route {
	return access.Route{Name: e.path, Action: e.action, Effects: e.effects}
}

// check fails if the endpoint's effects do not match its action, or if its response can contain object metadata that
// would not be redacted.
func (e endpoint) check() error {
	response, _ := e.response.(proto.Message)
	if response != nil && hasMetadata(response.ProtoReflect().Descriptor()) &&
		e.effects.Reveals&(access.Metadata|access.Cluster) == 0 && !isRedacted(response) {
		return fmt.Errorf("the route %s does not say that it reveals metadata, and redact does not know its response", e.path)
	}
	return e.route().Check()
}

// Routes returns what each path of the client port reveals and changes.
func Routes() (routes []access.Route) {
	for _, e := range endpoints {
		routes = append(routes, e.route())
	}
	return routes
}

// Mount registers the handlers of all requests at s.
func (a *API) Mount(s *rpc.Server) {
	for _, e := range endpoints {
		if err := e.check(); err != nil {
			panic(err) // the table is a constant
		}
		e.mount(a, s)
	}
	s.AllowWaiting(protocol.PathFeedRead)
}

func (a *API) mountBatch(s *rpc.Server) {
	s.HandleBatch(protocol.PathBatch, rpc.BatchPath{Path: protocol.PathCommit}, rpc.BatchPath{Path: protocol.PathLookup, Share: a.shareView})
}

// Roles has the roles that may use each path of a client port with TLS.
var Roles = func() trust.Table {
	roles := trust.Table{}
	for _, e := range endpoints {
		roles[e.path] = e.roles
	}
	return roles
}()

// KeyNeeds describes, in human-readable form, the permission that a key needs for requests to a path.
func KeyNeeds(path string) string {
	i := slices.IndexFunc(endpoints, func(e endpoint) bool { return e.path == path })
	if i < 0 || endpoints[i].roles&(trust.Admin|trust.Client) == 0 {
		return "no key is enough"
	}
	switch e := endpoints[i]; {
	case path == protocol.PathBatch:
		return "as each request"
	case path == protocol.PathKeyTicket || path == protocol.PathKeyOwners || path == protocol.PathQuery || path == protocol.PathRateLimits,
		path == protocol.PathLoadReport || path == protocol.PathCertificateHTTPS:
		return "gateway or admin"
	case path == protocol.PathOwnKeyCreate || path == protocol.PathOwnKeyList || path == protocol.PathOwnKeyRevoke:
		return "a person's sign-in"
	case path == protocol.PathKeyExport:
		return "secrets or admin"
	case e.action == access.ManageIdentities:
		return "identity or admin"
	case e.action.Verbs() == 0:
		return "any key"
	case e.action == access.Operate:
		return access.Admin.String()
	case !e.namesObjects:
		return fmt.Sprintf("%s anywhere (`%s`)", e.action.Verbs(), e.action)
	case path == protocol.PathBucketUpdate || path == protocol.PathAttributes:
		return "the action of each change"
	default:
		return fmt.Sprintf("%s (`%s`)", e.action.Needs(), e.action)
	}
}
