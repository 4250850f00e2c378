package cli

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Both pages follow the servers' tables of roles. Tests of the servers compare those with the paths that they serve.

func TestRolesReferenceIsFresh(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Roles\n\nIn a cluster with [TLS](../operate/tls.md), the certificate of a client or server has a role. This page lists every path of the blockservers and metaservers, and the roles that may use it.\n" +
		"A path that ends in `/` stands for all paths that begin with it. [The list of routes](../../protocol/routes.md) says what each path does.\n\n" +
		"`any role` is meta, block, admin or client. A request with another role, or without a certificate, gets an error of the kind `unauthorized`. Without TLS, everybody who reaches a port may use all its paths.\n\n" +
		"## Blockserver\n\n| paths | roles |\n| --- | --- |\n")
	writeRoles(&b, blockserver.Roles, func(string) []string { return nil })

	b.WriteString("\n## Metaserver, client port\n\nThe column *key* says what an [access key](../use/keys.md) must allow. With `anywhere`, one object on which it allows this is enough. " +
		"Of what a path reveals and changes, the parts in parentheses need a permission of their own.\n\n" +
		"| paths | roles | key | reveals | changes |\n| --- | --- | --- | --- | --- |\n")
	routes := api.Routes()
	writeRoles(&b, api.Roles, func(path string) []string {
		reveals, changes := routes[slices.IndexFunc(routes, func(r access.Route) bool { return r.Name == path })].Describe()
		return []string{api.KeyNeeds(path), reveals, changes}
	})

	b.WriteString("\n## Metaserver, admin port\n\n| paths | roles | key |\n| --- | --- | --- |\n")
	writeRoles(&b, admin.Roles, func(path string) []string {
		if admin.Roles[path]&(trust.Admin|trust.Client) == trust.Admin {
			return []string{"admin"}
		}
		return []string{""}
	})
	b.WriteString("\n## Metaserver, Raft port\n\nAll connections need the role meta.\n")
	checkPage(t, "../internals/roles.md", b.String())
}

// writeRoles writes one row for all paths that have the same roles and further cells.
func writeRoles(b *strings.Builder, roles trust.Table, further func(path string) []string) {
	var rows []string
	paths := map[string][]string{}
	for _, path := range slices.Sorted(maps.Keys(roles)) {
		row := strings.Join(append([]string{describeRoles(roles[path])}, further(path)...), " | ")
		if paths[row] == nil {
			rows = append(rows, row)
		}
		paths[row] = append(paths[row], path)
	}
	for _, row := range rows {
		fmt.Fprintf(b, "| %s | %s |\n", listAsCode(paths[row]), row)
	}
}

func describeRoles(roles trust.Roles) string {
	switch roles {
	case trust.Anybody:
		return "any role"
	case trust.Anybody | trust.Metrics:
		return "any role, or metrics"
	case trust.Open:
		return "no certificate needed"
	}
	return roles.String()
}

// TestHTTPReferenceIsFresh generates the rows of requests. Their order, their descriptions and the text between the
// tables are edited in the page.
func TestHTTPReferenceIsFresh(t *testing.T) {
	const page = "../../../protocol/routes.md"
	messages := readRouteMessages(t)
	adminPort := admin.New(admin.Config{Cluster: func() protocol.ID { return protocol.ID{} }, Gatherer: prometheus.NewRegistry()})
	sections := strings.Split(readPage(t, page), "\n## ")
	for title, port := range map[string]requestTable{
		// A blockserver's handlers choose between methods themselves, so its routes have none.
		"Blockserver": {blockserver.Roles, func(_, written string) string { return written }},
		"Metaserver, client port": {api.Roles, func(path, _ string) string {
			if messages[path] == "" {
				t.Errorf("readRouteMessages finds no handler of %s", path)
			}
			return "`" + path + "` | " + messages[path]
		}},
		"Metaserver, admin port": {admin.Roles, func(path, _ string) string {
			refusal := httptest.NewRecorder()
			adminPort.ServeHTTP(refusal, httptest.NewRequest(http.MethodOptions, path, nil))
			return "`" + strings.TrimSuffix(refusal.Header().Get("Allow"), ", HEAD") + " " + path + "`"
		}},
	} {
		i := slices.IndexFunc(sections, func(s string) bool { return strings.HasPrefix(s, title+"\n") })
		if i < 0 {
			t.Fatalf("routes.md has no section %q", title)
		}
		var undescribed []string
		sections[i], undescribed = port.regenerate(sections[i])
		if len(undescribed) > 0 {
			t.Errorf("routes.md, %s: describe %s; UPDATE=1 adds the rows", title, listAsCode(undescribed))
		}
	}
	checkGenerated(t, page, strings.Join(sections, "\n## "))
}

func TestHTTPReferenceFollowsTheRoutes(t *testing.T) {
	port := requestTable{trust.Table{"/kept": trust.Meta, "/new": trust.Meta}, func(path, _ string) string { return "`POST " + path + "`" }}
	const want = "before\n| `POST /kept` | stays |\n| `POST /new` |  |\nafter\n"
	for _, section := range []string{"before\n| `GET /kept` | stays |\n| `GET /old` | goes |\nafter\n", want} {
		got, undescribed := port.regenerate(section)
		if got != want || !slices.Equal(undescribed, []string{"/new"}) {
			t.Errorf("%q becomes %q, and lacks descriptions of %q", section, got, undescribed)
		}
	}
}

// requestTable generates the rows of one port.
type requestTable struct {
	paths trust.Table
	// cells returns all cells of a row but the description. written is what the page has there.
	cells func(path, written string) string
}

// requestRow captures the cells before the description, the path among them, and the description.
var requestRow = regexp.MustCompile("^\\| (`(?:[A-Z]+ )?(/[^`{?]*).*) \\| ([^|]*) \\|\n")

// regenerate rewrites the rows in a section of the page. It drops those of former paths, and adds new ones to the last table.
func (r requestTable) regenerate(section string) (text string, undescribed []string) {
	var lines []string
	end := 0
	addRow := func(path, written, description string) {
		if description == "" {
			undescribed = append(undescribed, path)
		}
		lines = slices.Insert(lines, end, "| "+r.cells(path, written)+" | "+description+" |\n")
		end++
	}
	missing := maps.Clone(r.paths)
	for line := range strings.Lines(section) {
		row := requestRow.FindStringSubmatch(line)
		if row == nil {
			lines = append(lines, line)
		} else if path := row[2]; r.paths[path] != 0 {
			end = len(lines)
			addRow(path, row[1], row[3])
			delete(missing, path)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(missing)) {
		addRow(path, "`"+path+"`", "")
	}
	return strings.Join(lines, ""), undescribed
}

// routeCall captures the path's constant and the handler in a line of metaserver/api/endpoints.go.
var routeCall = regexp.MustCompile(`\(protocol\.(Path\w+),\s+(?:\w+\()?(\(\*[\w.]+\)\.\w+)`)

// readRouteMessages returns the request and the response of each path of the client port, from its handler's signature.
func readRouteMessages(t *testing.T) map[string]string {
	handlers := map[string]*ast.FuncType{}
	for _, pkg := range []string{"", "fleet.", "identity.", "keys."} {
		for _, file := range parsePackage(t, token.NewFileSet(), "metaserver/api/"+strings.TrimSuffix(pkg, ".")) {
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil {
					receiver := strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
					handlers["(*"+pkg+receiver+")."+f.Name.Name] = f.Type
				}
			}
		}
	}
	// Package rpc serves these two itself.
	messages := map[string]string{protocol.PathBatch: "BatchRequest, BatchAnswer", protocol.PathFailure: "none"}
	paths := readConstants(t, "protocol")
	for _, call := range routeCall.FindAllStringSubmatch(readPage(t, "../../../metaserver/api/endpoints.go"), -1) {
		path, found := paths.Lookup(call[1]).(*types.Const)
		if f := handlers[call[2]]; found && f != nil {
			request, response := f.Params.List[len(f.Params.List)-1].Type, f.Results.List[0].Type
			messages[constant.StringVal(path.Val())] = strings.ReplaceAll(types.ExprString(request)+", "+types.ExprString(response), "*pb.", "")
		}
	}
	return messages
}
