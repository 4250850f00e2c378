// This program makes the calls of an early minio-go 7 whose XML or headers have changed since.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

func begin(fixture, title string) (bucket string) {
	response, err := http.Get("http://" + os.Getenv("ENDPOINT") + "/-/" + fixture + "/" + title)
	if err != nil {
		panic(err)
	}
	fmt.Fscan(response.Body, &bucket)
	return bucket
}

func main() {
	ctx := context.Background()
	c, err := minio.New(os.Getenv("ENDPOINT"), &minio.Options{Creds: credentials.NewEnvMinio(), Region: "us-east-1"})
	if err != nil {
		panic(err)
	}
	days, tag := lifecycle.Expiration{Days: 30}, lifecycle.Tag{Key: "k", Value: "v"}
	for _, rule := range []lifecycle.Rule{
		{ID: "Days", Expiration: days},
		{ID: "Prefix", Expiration: days, Prefix: "dir/"},
		{ID: "Filter", Expiration: days, RuleFilter: lifecycle.Filter{Prefix: "dir/"}},
		{ID: "And", Expiration: days, RuleFilter: lifecycle.Filter{And: lifecycle.And{Prefix: "dir/", Tags: []lifecycle.Tag{tag}}}},
		{ID: "NoncurrentDays", NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 3}},
	} {
		rule.Status = "Enabled"
		c.SetBucketLifecycle(ctx, begin("empty", "SetBucketLifecycle "+rule.ID), &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}})
	}
	locks := minio.PutObjectOptions{Mode: minio.Governance, RetainUntilDate: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)}
	c.PutObject(ctx, begin("lockable", "PutObject"), "b", strings.NewReader("data"), 4, locks)
	c.PutObject(ctx, begin("empty", "PutObject in parts"), "b", strings.NewReader("data"), -1, minio.PutObjectOptions{PartSize: 5 << 20})
}
