package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var limitName = regexp.MustCompile(`^(Max|Min|Default)[A-Z]`)

// For a limit that is defined as another package's constant, go doc shows no value.
func TestLimitsShowTheirValues(t *testing.T) {
	files := token.NewFileSet()
	require.NoError(t, filepath.WalkDir("../../..", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && (entry.Name() == "internal" || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 || !limitName.MatchString(spec.Names[0].Name) {
				continue
			}
			source, isForeign := spec.Values[0].(*ast.SelectorExpr)
			isOperator := spec.Names[0].Name == "MaxPer"
			if isForeign && !isIdent(source.X, "time") && !isOperator {
				t.Errorf("%s: write the value of %s as a literal", files.Position(spec.Pos()), spec.Names[0])
			}
		}
		return nil
	}))
}
