//go:build integration

package careless

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	module = "github.com/meros-project/meros"
	root   = "../../.."
)

// foreignData declares the plain data of other modules. Their other types stay unresolved, and count as
// handles. That saves compiling them.
var foreignData = map[string]string{
	"encoding/json": "type RawMessage []byte",
	"net":           "type IP []byte",
	"net/http":      "type Header map[string][]string",
	"net/url":       "type Values map[string][]string",
}

// A loader type-checks the declarations of this module's packages.
type loader struct {
	files    *token.FileSet
	packages map[string]*types.Package
}

func describePackage(dir string) (*build.Package, error) {
	linux := build.Default
	linux.GOOS = "linux"
	return linux.ImportDir(dir, 0)
}

func (l *loader) Import(name string) (*types.Package, error) {
	if p := l.packages[name]; p != nil {
		return p, nil
	}

	sources := map[string]any{}
	if dir, own := strings.CutPrefix(name, module); own {
		p, err := describePackage(root + dir)
		if err != nil {
			return nil, err
		}
		for _, file := range p.GoFiles {
			sources[filepath.Join(p.Dir, file)] = nil
		}
	} else {
		sources[name] = "package " + strings.NewReplacer("-", "", ".", "").Replace(path.Base(name)) + "\n" + foreignData[name]
	}

	var files []*ast.File
	for file, text := range sources {
		f, err := parser.ParseFile(l.files, file, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	cfg := types.Config{Importer: l, IgnoreFuncBodies: true, Error: func(error) {}}
	l.packages[name], _ = cfg.Check(name, l.files, files, nil) // unresolved names are errors
	return l.packages[name], nil
}

// An api lists where the host's code meets the library's, by names such as framework.Session.Launch.
type api struct {
	// data are the calls of a handle, and the functions that take or make one, which pass plain data
	// by slice, map or pointer. Other functions have no place to keep it, since there are no globals.
	data []string
	// code are the interfaces, and the calls and fields that take a function.
	code []string
}

func exportedAPI(t *testing.T) (found api) {
	l := &loader{files: token.NewFileSet(), packages: map[string]*types.Package{}}
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		_, noModule := os.Stat(filepath.Join(root, dir, "go.mod"))
		private := slices.Contains([]string{"internal", "testdata", "examples"}, d.Name()) || d.Name()[0] == '.'
		if dir != "." && (private || noModule == nil) {
			return fs.SkipDir
		}

		described, err := describePackage(filepath.Join(root, dir))
		if err != nil || described.IsCommand() {
			return nil
		}
		p, err := l.Import(path.Join(module, dir))
		if err == nil {
			found.addPackage(p)
		}
		return err
	}))
	return found
}

func (a *api) addPackage(p *types.Package) {
	for _, name := range p.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch o := p.Scope().Lookup(name).(type) {
		case *types.Func:
			a.addCall(p.Name()+"."+name, o.Signature(), false)
		case *types.TypeName:
			a.addType(p.Name()+"."+name, o.Type())
		}
	}
}

func (a *api) addType(name string, t types.Type) {
	switch u := t.Underlying().(type) {
	case *types.Interface:
		for m := range u.ExplicitMethods() {
			if m.Exported() {
				a.code = append(a.code, name+"."+m.Name())
			}
		}
	case *types.Struct:
		for f := range u.Fields() {
			if f.Exported() && isCallback(f.Type()) {
				a.code = append(a.code, name+"."+f.Name())
			}
		}
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if m.Obj().Exported() {
			a.addCall(name+"."+m.Obj().Name(), m.Type().(*types.Signature), isHandle(t))
		}
	}
}

func (a *api) addCall(name string, s *types.Signature, ofHandle bool) {
	in, out := typesOf(s.Params()), typesOf(s.Results())
	all := slices.Concat(in, out)
	stateful := ofHandle || slices.ContainsFunc(all, isHandle)
	if stateful && slices.ContainsFunc(all, func(t types.Type) bool { return sharesData(t, map[types.Type]bool{}) }) {
		a.data = append(a.data, name)
	}
	if slices.ContainsFunc(in, isCallback) {
		a.code = append(a.code, name)
	}
}

func typesOf(list *types.Tuple) (all []types.Type) {
	for v := range list.Variables() {
		all = append(all, v.Type())
	}
	return all
}

// isCallback reports whether t is a function of the host's, or a collection of them. Options are the library's.
func isCallback(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Signature:
		return !strings.HasSuffix(t.String(), "Option")
	case interface{ Elem() types.Type }:
		return isCallback(u.Elem())
	}
	return false
}

// isHandle reports whether a value of type t can have hidden state.
func isHandle(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Pointer:
		return isHandle(u.Elem())
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(u.Fields()), func(f *types.Var) bool { return !f.Exported() })
	case *types.Interface:
		return u.NumMethods() > 0 && t.String() != "error"
	case *types.Signature:
		return true
	}
	return false
}

// sharesData reports whether two copies of a value of type t can share plain data.
func sharesData(t types.Type, seen map[types.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true

	switch u := t.Underlying().(type) {
	case *types.Slice:
		return !strings.HasSuffix(u.Elem().String(), "Option")
	case *types.Map:
		return true
	case *types.Pointer:
		return !isHandle(t) && u.Elem() != types.Typ[types.Invalid]
	case *types.Interface: // any, or a type parameter
		return u.Empty()
	case *types.Signature:
		return slices.ContainsFunc(typesOf(u.Params()), func(t types.Type) bool { return sharesData(t, seen) })
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(u.Fields()), func(f *types.Var) bool { return f.Exported() && sharesData(f.Type(), seen) })
	}
	return false
}
