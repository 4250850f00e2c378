//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestTheLogsOfSeparateRolesAreQuiet(t *testing.T) {
	roles := newSingleRoles(t)
	c := quietCluster{t: t, operator: roles.operator}
	add := func(name string) *singleRole {
		m := roles.addMachine(name)
		c.servers = append(c.servers, m.Machine)
		return m
	}
	for i := range 3 {
		roles.startMetaserver(add(fmt.Sprint("meta", i)), "meta")
	}
	var blockservers []*singleRole
	for i := range 3 {
		m := add(fmt.Sprint("block", i))
		m.LaunchRole("blockserver", "--data", "blocks", "--listen", m.Address, "--join", roles.admin(), "--token", roles.createToken("block"))
		blockservers = append(blockservers, m)
	}
	awaitStatus(c.operator, "all blockservers have registered", func(s status) bool { return len(s.Blockservers) == 3 })
	m := add("gateway")
	m.LaunchRole("s3", "--listen", m.Address, "--join", roles.admin(), "--token", roles.createToken("gateway"), "--cache", "0")
	var key struct{ ID, Secret string }
	must(t, json.Unmarshal([]byte(c.operator.Run("key", "create", "--name", "first", "--allow", "all:*", "-o", "json")), &key))
	c.gateway = c.operator.S3(Started{Endpoint: "https://" + m.Address + ":7480"}, s3.OneKey{ID: key.ID, Secret: key.Secret})
	wait.Until(t, "the gateway serves", func() bool {
		a, err := c.gateway.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/"})
		return err == nil && a.Status == http.StatusOK
	})
	c.checkRefusals()

	for _, m := range blockservers {
		m.Kill()
	}
	id := c.request(c.gateway, http.StatusServiceUnavailable, s3test.Request{Method: http.MethodGet, Path: "/docs/taken"})
	wait.Until(t, "the failure is logged", func() bool {
		return strings.Contains(m.Log(), `level=WARN msg="an S3 request failed" request=`+id)
	})
}
