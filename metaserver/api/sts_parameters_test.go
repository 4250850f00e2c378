package api

import (
	"testing"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// FuzzSessionRequest: a request is refused with a code of STS, or it is within the limits and has kept its policy.
func FuzzSessionRequest(f *testing.F) {
	f.Add("RoleArn=arn:aws:iam::ashlar:role/web&RoleSessionName=pod&DurationSeconds=900&ExternalId=x")
	f.Add("PolicyArns.member.1.arn=arn:aws:iam::aws:policy/readonly&Tags=")
	f.Add(`Policy={"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}`)
	f.Fuzz(func(t *testing.T, body string) {
		params, err := awsquery.Parse("", body)
		if err != nil {
			return
		}
		q, err := parseSessionRequest(params, stsParameters["AssumeRole"])
		if err != nil {
			if awsquery.AsRefusal(err) == nil {
				t.Errorf("STS has no code for %v", err)
			}
			return
		}
		if _, sent := params["Policy"]; sent == (q.policy == "") || len(q.policy) > access.MaxSessionPolicySize || len(q.policies) > maxSessionPolicies {
			t.Errorf("the limit is %q with %v", q.policy, q.policies)
		}
		if q.seconds != 0 && (q.seconds < protocol.MinSessionSeconds || q.seconds > protocol.MaxSessionSeconds) {
			t.Errorf("the session lasts %d seconds", q.seconds)
		}
	})
}
