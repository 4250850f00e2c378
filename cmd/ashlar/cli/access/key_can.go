package access

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// anonymousKey is the KEY argument for unauthenticated requests.
const anonymousKey = "anonymous"

// usualActions maps the shorthands that `ashlar key can` accepts, such as read, to S3 actions.
var usualActions = map[string]access.Action{
	"read": access.GetObject, "write": access.PutObject, "delete": access.DeleteObject, "list": access.ListBucket,
}

func keyCanCommand(a *app.App) *cobra.Command {
	var facts []string
	var sessionPolicy string
	q := &pb.KeyCanRequest{}
	cmd := &cobra.Command{
		Use: "can KEY ACTION [BUCKET[/NAME]]", Short: "Say whether a key, a user or a role may do something, and why", Args: cobra.RangeArgs(2, 3),
		Long: "can asks the metaservers to simulate the authorization of a request, and prints yes or no with the\n" +
			"statement, grant or ACL entry that decides. Nothing is done. After a no, the exit code is 1.\n\n" +
			"KEY is the id or the name of a key, user/NAME, role/NAME, or anonymous. ACTION is an S3 action such as\n" +
			"s3:GetObject, or read, write, delete or list. For a listing, NAME is its prefix.\n\n" +
			"--fact gives a condition key its value. aws:SecureTransport is true unless you say otherwise, and other\n" +
			"keys are missing. The tags of an existing object are included automatically.",
		Example: "  ashlar key can backup s3:DeleteObject backups/monday.tar\n  ashlar key can anonymous read photos/cat.jpg --fact aws:SourceIp=192.0.2.7\n" +
			"  ashlar key can app delete logs/2025/ --recursive\n  ashlar key can user/ann write docs/plan.txt",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if q.Action = args[1]; usualActions[q.Action] != 0 {
				q.Action = usualActions[q.Action].String()
			}
			if len(args) > 2 {
				q.Bucket, q.Name, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(args[2], "arn:aws:s3:::"), "s3://"), "/")
			}
			if q.Facts, err = parseFacts(facts); err != nil {
				return err
			}
			if config.IsGiven(cmd, "session-policy") {
				if q.SessionPolicy, err = apply.ReadPolicy(sessionPolicy); err != nil {
					return protocol.Errorf(protocol.InvalidArgument, "--session-policy must be %w", err)
				}
			}
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error {
				if err := findPrincipal(ctx, a, c, args[0], q); err != nil {
					return err
				}
				resp, err := c.KeyCan(ctx, q)
				if err != nil {
					return err
				}
				return printDecision(a, q, resp)
			})
		},
	}
	cmd.Flags().StringArrayVar(&facts, "fact", nil, "a condition key of the request, as `KEY=VALUE`")
	cmd.Flags().StringVar(&q.Owner, "owner", "", "`name` of the owner of the user or the role (default: your own)")
	cmd.Flags().StringVar(&sessionPolicy, "session-policy", "", "evaluate with the STS session policy in this `file`")
	cmd.Flags().StringVar(&q.VersionId, "version-id", "", "the request names the version with this `id`")
	cmd.Flags().BoolVarP(&q.IsPrefix, "recursive", "r", false, "ask about all objects that begin with NAME, as for rm -r")
	return cmd
}

func parseFacts(texts []string) (facts []*pb.Meta, err error) {
	for _, text := range texts {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--fact must be KEY=VALUE, as in aws:SourceIp=192.0.2.7, not %s", protocol.Quote(text))
		}
		facts = append(facts, &pb.Meta{Key: key, Value: value})
	}
	if !slices.ContainsFunc(facts, func(f *pb.Meta) bool { return strings.EqualFold(f.GetKey(), access.KeySecureTransport) }) {
		facts = append(facts, &pb.Meta{Key: access.KeySecureTransport, Value: "true"})
	}
	return facts, nil
}

// findPrincipal sets the principal of q from text. A key may have a name such as user/ann, and then takes
// precedence.
func findPrincipal(ctx context.Context, a *app.App, c *admin.Client, text string, q *pb.KeyCanRequest) (err error) {
	if q.Id, err = findKeyID(ctx, a, c, text); protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	switch kind, name, _ := strings.Cut(text, "/"); {
	case kind == "user" && name != "":
		q.User = name
	case kind == "role" && name != "":
		q.Role = name
	default:
		return app.WithHint(err, "for a user or a role, write user/NAME or role/NAME")
	}
	return nil
}

// findKeyID is cmdutil.FindKeyID, but returns "" for anonymous, unless that is the id of a key.
func findKeyID(ctx context.Context, a *app.App, c *admin.Client, text string) (string, error) {
	if text != anonymousKey {
		return cmdutil.FindKeyID(ctx, a, c, text)
	}
	_, err := c.Key(ctx, text)
	if protocol.KindOf(err) == protocol.NotFound {
		return "", nil
	}
	return text, err
}

func printDecision(a *app.App, q *pb.KeyCanRequest, resp *pb.KeyCanAnswer) (err error) {
	if a.Screen.JSON {
		err = a.Screen.PrintJSON(struct {
			Allowed   bool   `json:"allowed"`
			By        string `json:"by"`
			Statement uint32 `json:"statement,omitempty"`
			Sid       string `json:"sid,omitempty"`
			Holder    string `json:"holder,omitempty"`
			Policy    string `json:"policy,omitempty"`
			Reason    string `json:"reason"`
		}{resp.GetAllowed(), resp.GetBy(), resp.GetStatement(), resp.GetSid(), resp.GetHolder(), resp.GetPolicy(), resp.GetReason()})
	} else {
		a.Screen.Printf("%s: %s\n", cmdutil.YesNo(resp.GetAllowed()), text.SafeName(resp.GetReason()))
	}
	switch {
	case err == nil && !resp.GetAllowed():
		return errors.New("the request would be refused")
	case q.GetId()+q.GetUser()+q.GetRole() == "":
		a.Screen.Notef("a gateway serves anonymous requests only with --allow-public")
	}
	return err
}
