//go:build scenarios

package kubernetes_test

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/partial"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestDeclaredBucket(t *testing.T) {
	skipWithoutPrograms(t, "curl", "jq")
	s := prepare(t, tier.Full, "replicas: 1")
	s.run("helm install store --values values.yaml " + chart)
	s.node.load(s.ctx, t, buildImage(s.ctx, t, "gallery", ""))
	s.awaitEndpoints(1)
	s.follow("--name cosi")

	// COSI derives names from the UIDs of the claim and the access.
	const uid, otherUID = "5d0c7a52-91be-4f03-8a6e-0b7c3e19d2f4", "c81f60e3-27ad-4b59-b3d0-6e94a5f7081c"
	const bucket, otherBucket, user = "ashlar" + uid, "ashlar" + otherUID, "ba-" + uid
	manifests := s.parseManifests(findBlock(t, "kind: BucketClass") + "---\n" + findBlock(t, "kind: BucketClaim"))
	access := manifests["BucketAccess/photos"].Spec
	claim := manifests["BucketClaim/"+access.Claim].Spec
	buckets := s.newDriver(manifests["BucketClass/"+claim.BucketClass])
	keys := s.newDriver(manifests["BucketAccessClass/"+access.AccessClass])
	// The sidecar repeats a call whenever it fails to record the result in Kubernetes.
	for range 2 {
		buckets.callS3(http.MethodPut, bucket, http.StatusOK)
		buckets.callS3(http.MethodPut, otherBucket, http.StatusOK)
	}

	s.run("kubectl create namespace " + s.namespace + "-app")
	kubectl := "kubectl --namespace " + s.namespace + "-app "
	s.run(kubectl + "create secret generic " + access.Secret + " --from-literal 'BucketInfo=" + keys.grant(user, bucket) + "'")
	// A second grant ends at its first call, as with AWS. The key in the Secret must stay valid.
	keys.expectRefusal("CreateUser", user, "EntityAlreadyExists")
	s.awaitOutput(kubectl+"get serviceaccount/default", "")
	s.run(kubectl + "create --filename - <<'END'\n" + strings.ReplaceAll(findBlock(t, "exec gallery"), "IMAGE", "localhost/gallery:1") + "END")
	defer s.run(kubectl + "delete pod/gallery --grace-period 1 --wait=false")
	send := kubectl + "exec gallery -- gallery "
	expect := func(request, pattern string) {
		t.Helper()
		if got := s.run(send + request); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("the pod's request %s gets %s, want %s", request, got, pattern)
		}
	}
	s.awaitOutput(send+"GET - /", "")
	expect("PUT - /cat purr", "^200$")
	expect("GET - /cat", "^purr 200$")

	t.Log("the pod reaches no other bucket, and the driver none of another owner")
	for _, other := range []string{otherBucket, partial.Bucket} {
		s.run("echo bark | kubectl exec -i " + s.pod(0) + " -- ashlar put - " + other + "/dog")
		for _, request := range []string{"GET %s /", "GET %s /dog", "PUT %s /dog purr", "DELETE %s /dog"} {
			expect(fmt.Sprintf(request, other), "AccessDenied")
		}
	}
	expect("PUT undeclared /", "AccessDenied")
	buckets.callS3(http.MethodPut, partial.Bucket+"/dog", http.StatusForbidden)
	s.expectStatus(keys.connect(keys.createKey("other-owner", partial.Bucket)),
		s3test.Request{Method: http.MethodGet, Path: "/" + partial.Bucket + "/dog"}, http.StatusForbidden)

	t.Log("a deleted access revokes the key, and a deleted claim deletes no object")
	keys.revoke(user, bucket)
	// The driver takes this code, and NoSuchBucket below, for success.
	keys.expectRefusal("GetUser", user, "NoSuchEntity")
	expect("PUT - /cat hiss", " 403$")
	s.awaitOutput(send+"GET - /cat", "InvalidAccessKeyId")
	buckets.callS3(http.MethodDelete, bucket, http.StatusConflict)
	if got := s.run(s.ashlar("get " + bucket + "/cat -")); got != "purr" {
		t.Errorf("the pod's object is %q", got)
	}
	s.run(s.ashlar("rm " + bucket + "/cat"))
	buckets.callS3(http.MethodDelete, bucket, http.StatusNoContent)
	buckets.callS3(http.MethodDelete, bucket, http.StatusNotFound)
}

// manifest has the fields by which the resources of COSI refer to each other and to Secrets.
type manifest struct {
	Kind       string
	Metadata   struct{ Name string }
	Parameters map[string]string
	Spec       struct {
		Claim       string `yaml:"bucketClaimName"`
		BucketClass string `yaml:"bucketClassName"`
		AccessClass string `yaml:"bucketAccessClassName"`
		Secret      string `yaml:"credentialsSecretName"`
	}
}

// parseManifests returns the documents of a YAML stream by KIND/NAME.
func (s *store) parseManifests(text string) map[string]manifest {
	all := map[string]manifest{}
	for document := range strings.SplitSeq(strings.ReplaceAll(text, "NAMESPACE", s.namespace), "---\n") {
		var m manifest
		check(s.t, yaml.Unmarshal([]byte(document), &m))
		all[m.Kind+"/"+m.Metadata.Name] = m
	}
	return all
}

// driver replays the operations of Scality's COSI driver 1.0.2, with their parameters and in their order.
type driver struct {
	s                *store
	key              s3.OneKey
	endpoint, region string
	// address is that of the Service, because only pods can resolve its name.
	address string
}

// newDriver reads the Secret that a class names.
func (s *store) newDriver(class manifest) *driver {
	s.t.Helper()
	secret := "secret/" + class.Parameters["objectStorageSecretName"] + " --namespace " + class.Parameters["objectStorageSecretNamespace"]
	var data map[string][]byte
	check(s.t, json.Unmarshal([]byte(s.get(secret, ".data")), &data))
	return &driver{
		s: s, key: s3.OneKey{ID: string(data["accessKeyId"]), Secret: string(data["secretAccessKey"])},
		endpoint: string(data["endpoint"]), region: string(data["region"]), address: s.get("service/"+s.name, ".spec.clusterIP") + ":7480",
	}
}

func (d *driver) connect(key s3.OneKey) *s3test.Client {
	return &s3test.Client{
		Endpoint: d.endpoint, Region: d.region, Key: key,
		HTTP: &http.Client{Transport: d.s.transportTo(d.address), Timeout: requestTimeout},
	}
}

func (d *driver) callS3(method, resource string, status int) {
	d.s.t.Helper()
	d.s.expectStatus(d.connect(d.key), s3test.Request{Method: method, Path: "/" + resource}, status)
}

type iamResult struct {
	ID     string   `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
	Secret string   `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
	Listed []string `xml:"ListAccessKeysResult>AccessKeyMetadata>member>AccessKeyId"`
}

// makeCommand returns a curl that calls the IAM API.
func (d *driver) makeCommand(action, user string, more url.Values) string {
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}, "UserName": {user}}
	maps.Copy(form, more)
	return fmt.Sprintf("curl --silent --show-error --connect-to ::%s --aws-sigv4 aws:amz:%s:iam --user %s:%s --data '%s' %s/",
		d.address, d.region, d.key.ID, d.key.Secret, form.Encode(), d.endpoint)
}

func (d *driver) callIAM(action, user string, more url.Values) (result iamResult) {
	d.s.t.Helper()
	response := d.s.run(d.makeCommand(action, user, more) + " --fail-with-body")
	check(d.s.t, xml.Unmarshal([]byte(response), &result))
	return result
}

func (d *driver) expectRefusal(action, user, code string) {
	d.s.t.Helper()
	if response := d.s.run(d.makeCommand(action, user, nil)); !strings.Contains(response, "<Code>"+code+"</Code>") {
		d.s.t.Errorf("a repeated %s gets %s, want %s", action, response, code)
	}
}

func (d *driver) createKey(user, bucket string) s3.OneKey {
	arn := "arn:aws:s3:::" + bucket
	policy := fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": [%q, %q]}]}`, arn, arn+"/*")
	d.callIAM("CreateUser", user, nil)
	d.callIAM("PutUserPolicy", user, url.Values{"PolicyName": {bucket}, "PolicyDocument": {policy}})
	created := d.callIAM("CreateAccessKey", user, nil)
	return s3.OneKey{ID: created.ID, Secret: created.Secret}
}

// grant returns the file BucketInfo with a new key.
func (d *driver) grant(user, bucket string) string {
	key := d.createKey(user, bucket)
	return fmt.Sprintf(`{"spec": {"bucketName": %q, "secretS3": {"endpoint": %q, "region": %q, "accessKeyID": %q, "accessSecretKey": %q}}}`,
		bucket, d.endpoint, d.region, key.ID, key.Secret)
}

func (d *driver) revoke(user, bucket string) {
	d.callIAM("GetUser", user, nil)
	d.callIAM("DeleteUserPolicy", user, url.Values{"PolicyName": {bucket}})
	for _, id := range d.callIAM("ListAccessKeys", user, nil).Listed {
		d.callIAM("DeleteAccessKey", user, url.Values{"AccessKeyId": {id}})
	}
	d.callIAM("DeleteUser", user, nil)
}
