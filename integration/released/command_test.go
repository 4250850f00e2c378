package released_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestCommand checks, with the real command, the settings and HTTP routes of the last release.
func TestCommand(t *testing.T) {
	cluster.SkipRaced(t)
	binary, err := cluster.Build(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("settings", func(t *testing.T) { checkSettings(t, binary) })
	t.Run("routes", func(t *testing.T) { checkRoutes(t, binary) })
}

func readOfLastRelease(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(sets, cluster.FolderOfRelease(cluster.LastRelease), name))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// checkSettings gives every setting its released default, once in a file and once in the environment.
func checkSettings(t *testing.T, binary string) {
	var yaml strings.Builder
	var environment []string
	variables := map[string]string{}
	for line := range strings.Lines(string(readOfLastRelease(t, "settings.txt"))) {
		var key, variable, value string
		if _, err := fmt.Sscanf(line, "%s %s %q", &key, &variable, &value); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if slices.Contains(removedSettings, key) {
			continue
		}
		variables[key] = variable
		fmt.Fprintf(&yaml, "%s: %q\n", key, value)
		environment = append(environment, variable+"="+value)
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte(yaml.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	fromFile, fromEnvironment := readSources(t, binary, "ASHLAR_CONFIG="+file), readSources(t, binary, environment...)
	for key, variable := range variables {
		if key == "output" || key == "config.view.resolved" {
			continue // readSources sets them by flags
		}
		if !strings.HasPrefix(fromFile[key], "file "+file) {
			t.Errorf("the key %s has no effect: its source is %q", key, fromFile[key])
		}
		if fromEnvironment[key] != "environment "+variable {
			t.Errorf("the variable %s has no effect: its source is %q", variable, fromEnvironment[key])
		}
	}
}

// readSources returns where each setting comes from in this environment.
func readSources(t *testing.T, binary string, environment ...string) map[string]string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, "config", "view", "--resolved", "-o", "json")
	var complaint strings.Builder
	cmd.Env, cmd.Stderr = append(environment, "HOME="+t.TempDir()), &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("released settings are refused: %v: %s", err, &complaint)
	}
	var all []struct{ Key, Source string }
	if err := json.Unmarshal(out, &all); err != nil {
		t.Fatal(err)
	}
	sources := map[string]string{}
	for _, s := range all {
		sources[s.Key] = s.Source
	}
	return sources
}

// checkRoutes asks for every route. A line of routes.txt has a port, a method and a path.
func checkRoutes(t *testing.T, binary string) {
	c, ctx := cluster.StartTest(t, cluster.Config{Binary: binary, Metaservers: 1, Blockservers: 1})
	ports := map[string]string{
		"client": c.Meta[0].Address, "admin": c.Meta[0].Admin, "block": c.Block[0].Address,
		"gateway-metrics": startGatewayMetrics(t, ctx, c),
	}
	for port, address := range ports {
		if methods, err := askMethods(ctx, address, "/v1/never-released"); err != nil || len(methods) > 0 {
			t.Errorf("the %s port seems to serve any path: %v, %v", port, methods, err)
		}
	}
	for line := range strings.Lines(string(readOfLastRelease(t, "routes.txt"))) {
		route := strings.Fields(line)
		if slices.Contains(removedRoutes, route[2]) {
			continue
		}
		if methods, err := askMethods(ctx, ports[route[0]], route[2]); !slices.Contains(methods, route[1]) {
			t.Errorf("the route %v is gone: the path accepts %v (%v)", route, methods, err)
		}
	}
}

// askMethods returns the methods of a path. It sends one that no path has, so nothing changes, and reads Allow.
func askMethods(ctx context.Context, address, path string) ([]string, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodPatch, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	q.Close = true
	r, err := http.DefaultClient.Do(q)
	if err != nil {
		return nil, err
	}
	return strings.Fields(strings.ReplaceAll(r.Header.Get("Allow"), ",", " ")), r.Body.Close()
}

// startGatewayMetrics starts a gateway and returns the address of its metrics.
func startGatewayMetrics(t *testing.T, ctx context.Context, c *cluster.Cluster) string {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	key := fmt.Sprintf("aws_access_key_id = %s\naws_secret_access_key = %s\n", s3Key.ID, s3Key.Secret)
	if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	free, err := cluster.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	g, err := c.AddGateway(keyFile, "--metrics-listen", free[0])
	if err != nil {
		t.Fatal(err)
	}
	wait.Within(t, ctx, "the gateway's metrics", func() bool {
		if !g.Running() {
			t.Fatalf("the gateway has ended: %s", g.LogTail())
		}
		_, err := askMethods(ctx, free[0], "/")
		return err == nil
	})
	return free[0]
}
