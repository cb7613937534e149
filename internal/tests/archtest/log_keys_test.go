package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var reservedLogKeys = []string{`"time"`, `"level"`, `"msg"`, `"source"`}

var logMethod = regexp.MustCompile(`^((Debug|Info|Warn|Error)(Context)?|Log|With)$`)

// logArguments returns the expressions of a node that may be the keys of log attributes.
func logArguments(node ast.Node) []ast.Expr {
	switch node := node.(type) {
	case *ast.CallExpr:
		callee, ok := node.Fun.(*ast.SelectorExpr)
		if ok && (isIdent(callee.X, "slog") || logMethod.MatchString(callee.Sel.Name)) {
			return node.Args
		}
	case *ast.CompositeLit:
		if list, ok := node.Type.(*ast.ArrayType); ok && isIdent(list.Elt, "any") {
			return node.Elts
		}
	}
	return nil
}

func isIdent(expr ast.Expr, name string) bool {
	ident, ok := expr.(*ast.Ident)
	return ok && ident.Name == name
}

// An attribute with one of slog's own keys makes a JSON log line with that key twice.
func TestLogsAvoidReservedKeys(t *testing.T) {
	files := token.NewFileSet()
	require.NoError(t, filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		isArgument := func(key string) bool { return strings.Contains(string(source), key+",") }
		if err != nil || !slices.ContainsFunc(reservedLogKeys, isArgument) {
			return err
		}

		file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			for _, argument := range logArguments(node) {
				if key, ok := argument.(*ast.BasicLit); ok && slices.Contains(reservedLogKeys, key.Value) {
					t.Errorf("%s: the log key %s is slog's own", files.Position(key.Pos()), key.Value)
				}
			}
		}
		return nil
	}))
}
