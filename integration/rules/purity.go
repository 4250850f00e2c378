package rules

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// PureRooms are the packages that the Purity rule applies to, without their subpackages.
var PureRooms = []string{
	"internal/health/verdict", "internal/backup/exportaccess", "internal/logging/auditlog", "internal/backup/pointintime",
	"internal/cluster/featurelevel", "internal/backup/fingerprint", "internal/cluster/splitbrain", "internal/security/identities",
	"internal/network/links", "internal/cluster/pbversion", "internal/text", "protocol", "protocol/access", "protocol/lifecycle",
	"protocol/retention", "metaserver/state", "metaserver/state/placement", "metaserver/schedule", "metaserver/dispatch/nodememory",
	"metaserver/schedule/gc", "metaserver/mirror", "metaserver/replica/succession", "metaserver/replica/suffrage", "internal/s3/slashes",
}

// pureStd are the packages of the standard library that pure code may use, because they
// only compute. All others are refused.
var pureStd = map[string]bool{
	"bytes": true, "cmp": true, "encoding": true, "encoding/base64": true, "encoding/binary": true,
	"encoding/hex": true, "encoding/json": true, "errors": true, "fmt": true, "hash": true,
	"hash/crc32": true, "io": true, "iter": true, "maps": true, "math": true, "math/bits": true, "net/netip": true, "path": true,
	"slices": true, "sort": true, "strconv": true, "strings": true, "unicode": true, "unicode/utf8": true,
	// For its errors. It has no file system of its own.
	"io/fs": true,
	// For Duration only; pureCalls refuses the clock.
	"time": true,
	// Pure functions of their input, used for digests.
	"crypto/sha1": true, "crypto/sha256": true, "crypto/hmac": true, "encoding/base32": true,
}

// pureForeign are the third-party libraries that a pure package may use.
var pureForeign = []string{
	"google.golang.org/protobuf/proto", "google.golang.org/protobuf/encoding", "lukechampine.com/blake3", "github.com/dustin/go-humanize",
	"github.com/planetscale/vtprotobuf/protohelpers",
}

// pureCalls are functions that read the outside world or depend on the order of a map.
var pureCalls = map[string]string{
	"time.Now": "reads the clock", "time.Since": "reads the clock", "time.Until": "reads the clock",
	"time.Sleep": "waits", "time.After": "waits", "time.AfterFunc": "waits", "time.Tick": "waits",
	"time.NewTimer": "waits", "time.NewTicker": "waits",
	"maps.All": "walks a map", "maps.Keys": "walks a map", "maps.Values": "walks a map", "maps.DeleteFunc": "walks a map",
	"fmt.Print": "writes", "fmt.Println": "writes", "fmt.Printf": "writes",
}

// CheckPurity finds impure code in one package: wrong imports and calls, and, with the
// help of types, a range over a map and a changed global.
func CheckPurity(t *Tree, p *Package, info *types.Info) []Finding {
	var out []Finding
	p.eachOwnFile(func(f *File) {
		for _, imported := range importsOf(f) {
			if !isPureImport(imported) {
				out = append(out, Finding{f.Path, "a pure room must not import " + imported})
			}
		}
		v := purity{t: t, f: f, info: info}
		ast.Inspect(f.Syntax, v.visit)
		out = append(out, v.found...)
	})
	return out
}

func isPureImport(imported string) bool {
	if ours, ok := strings.CutPrefix(imported, Module+"/"); ok {
		return slices.Contains(PureRooms, ours) || isInAny(ours, []string{"protocol/pb", "metaserver/state/record"})
	}
	return pureStd[imported] || isInAny(imported, pureForeign)
}

type purity struct {
	t     *Tree
	f     *File
	info  *types.Info
	found []Finding
}

func (v *purity) report(p token.Pos, text string) {
	v.found = append(v.found, Finding{v.t.position(p), "a pure room " + text})
}

func (v *purity) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GoStmt:
		v.report(n.Pos(), "starts no goroutine")
	case *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
		v.report(n.Pos(), "has no channel")
	case *ast.RangeStmt:
		if isMap(v.info, n.X) {
			v.report(n.Pos(), "never walks a Go map: its order is chance")
		}
	case *ast.SelectorExpr:
		pkg, name := qualifiedName(v.f, n)
		if why, bad := pureCalls[pkg+"."+name]; bad {
			v.report(n.Pos(), "must not use "+pkg+"."+name+", which "+why)
		}
	case *ast.AssignStmt:
		for _, left := range n.Lhs {
			v.checkGlobal(left)
		}
	case *ast.IncDecStmt:
		v.checkGlobal(n.X)
	case *ast.UnaryExpr:
		if n.Op == token.AND {
			v.checkGlobal(n.X)
		}
	}
	return true
}

// checkGlobal reports e if it is, or lies inside, a variable of package scope that
// is being changed or whose address is taken.
func (v *purity) checkGlobal(e ast.Expr) {
	for {
		switch x := e.(type) {
		case *ast.IndexExpr:
			e = x.X
		case *ast.SelectorExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		case *ast.Ident:
			obj, ok := v.info.Uses[x].(*types.Var)
			if ok && obj.Pkg() != nil && obj.Parent() == obj.Pkg().Scope() {
				v.report(x.Pos(), "changes no global: "+x.Name)
			}
			return
		default:
			return
		}
	}
}

func isMap(info *types.Info, e ast.Expr) bool {
	typ := info.TypeOf(e)
	if typ == nil {
		return false
	}
	_, is := typ.Underlying().(*types.Map)
	return is
}
