package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// phrases is the only package that may search for the words of our own messages.
const phrases = "internal/base/phrase"

// notProduct are the directories whose code may read messages as a user does.
var notProduct = []string{"examples", "internal/bench", "internal/sim", "internal/tests", "internal/testutil"}

// toleratedMatches lists by file the searches that the check finds and lets pass. They are for other
// programs' text, or for names and formats that happen to have a space.
var toleratedMatches = map[string][]string{
	"framework/clustertest/panics.go":    {"an HTTP handler panicked"}, // a log record's name, in a shared constant
	"deploy/cloud-init/cloudinit.go":     {"/meros slave "},
	"election/raft/start.go":             {"not found"},
	"election/zookeeper/session.go":      {"unknown error: -127", "unknown error: -124"},
	"internal/cli/admin/tenant.go":       {"controller of "},
	"internal/cli/admin/tenant_kind.go":  {"controller of ", "objects of "},
	"internal/cli/admin/tenant_list.go":  {"services for "},
	"internal/cli/admin/tenant_names.go": {"controller of "},
	"internal/cli/cmdutil/context.go":    {"meros members"},
	"internal/host/firewall/firewall.go": {"ct status dnat "},
	"internal/host/services/rules.go":    {" iif lo"},
	"internal/proto/wire/task.go":        {"this task "},
}

var (
	searchFunction = regexp.MustCompile(`^(Contains|Count|Cut.*|Has(Pre|Suf)fix|(Last)?Index|Replace(All)?|Split.*|Trim(Pre|Suf)fix)$`)
	messageName    = regexp.MustCompile(`^(Error|Advice|[Mm]essage|Why)$`)
	// prose has two words, or labels a clause. A package and a field in front of an error are only names.
	prose       = regexp.MustCompile(`[A-Za-z]{2}[:,;]? [A-Za-z]{2}|; \w+: `)
	errorPrefix = regexp.MustCompile(`^\w+: ([A-Z][\w.]+)?$`)
)

// A textIndex holds the strings of a program, and the expressions that it searches texts for.
type textIndex struct {
	files     *token.FileSet
	literals  []*ast.BasicLit
	constants map[string]*ast.BasicLit // by package and name
	copies    map[string][]string      // the constants that are assigned to a variable, by file and name
	searches  []search
}

type search struct {
	pattern   ast.Expr
	pkg, file string
	isRegexp  bool
}

func newTextIndex() *textIndex {
	return &textIndex{files: token.NewFileSet(), constants: map[string]*ast.BasicLit{}, copies: map[string][]string{}}
}

func (x *textIndex) add(t *testing.T, path string, source []byte) {
	file, err := parser.ParseFile(x.files, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)

	pkg := file.Name.Name
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.BasicLit:
			if node.Kind == token.STRING {
				x.literals = append(x.literals, node)
			}
		case *ast.ValueSpec:
			for i, value := range node.Values {
				if literal, ok := value.(*ast.BasicLit); ok {
					x.constants[pkg+"."+node.Names[i].Name] = literal
				}
			}
		case *ast.AssignStmt:
			for i, value := range node.Rhs {
				if variable, ok := node.Lhs[i].(*ast.Ident); ok {
					key := path + ":" + variable.Name
					x.copies[key] = append(x.copies[key], qualifiedName(pkg, value))
				}
			}
		}

		patterns, isRegexp := patternsOf(node)
		for _, pattern := range patterns {
			if !strings.HasPrefix(path, phrases+"/") {
				x.searches = append(x.searches, search{pattern, pkg, path, isRegexp})
			}
		}
	}
}

// patternsOf returns what a node searches a text for, or compares a message with.
func patternsOf(node ast.Node) (patterns []ast.Expr, isRegexp bool) {
	switch node := node.(type) {
	case *ast.BinaryExpr:
		if (node.Op == token.EQL || node.Op == token.NEQ) && isMessage(node.X) {
			return []ast.Expr{node.Y}, false
		}
	case *ast.SwitchStmt:
		if isMessage(node.Tag) {
			for _, clause := range node.Body.List {
				patterns = append(patterns, clause.(*ast.CaseClause).List...)
			}
		}
	case *ast.CallExpr:
		callee, ok := node.Fun.(*ast.SelectorExpr)
		switch {
		case !ok || len(node.Args) == 0:
		case isIdent(callee.X, "regexp"), isIdent(callee.X, "lazy"):
			return node.Args[:1], true
		case !isIdent(callee.X, "strings") && !isIdent(callee.X, "bytes"):
		case searchFunction.MatchString(callee.Sel.Name):
			return node.Args[1:2], false
		case callee.Sel.Name == "NewReplacer":
			for pair := range slices.Chunk(node.Args, 2) {
				patterns = append(patterns, pair[0])
			}
		}
	}
	return patterns, false
}

func isMessage(expr ast.Expr) bool {
	switch expr := expr.(type) {
	case *ast.CallExpr:
		return isMessage(expr.Fun)
	case *ast.SelectorExpr:
		return isMessage(expr.Sel)
	case *ast.Ident:
		return messageName.MatchString(expr.Name)
	}
	return false
}

// parts returns the literals that a search's pattern is made of, and those of them that it takes from constants.
func (x *textIndex) parts(s search) (inline, named []*ast.BasicLit) {
	ast.Inspect(s.pattern, func(node ast.Node) bool {
		if literal, ok := node.(*ast.BasicLit); ok {
			inline = append(inline, literal)
		}
		name := qualifiedName(s.pkg, node)
		names := []string{name}
		if variable, ok := node.(*ast.Ident); ok {
			names = append(names, x.copies[s.file+":"+variable.Name]...)
		}
		for _, name := range names {
			if literal := x.constants[name]; literal != nil {
				named = append(named, literal)
			}
		}
		return name == ""
	})
	return inline, named
}

// qualifiedName returns PACKAGE.NAME for a name in the code of pkg, and "" for any other node.
func qualifiedName(pkg string, node ast.Node) string {
	switch node := node.(type) {
	case *ast.Ident:
		return pkg + "." + node.Name
	case *ast.SelectorExpr:
		if other, ok := node.X.(*ast.Ident); ok {
			return other.Name + "." + node.Sel.Name
		}
	}
	return ""
}

// fixedTexts returns the texts that a regular expression matches as they are.
func fixedTexts(re *syntax.Regexp) (texts []string) {
	if re.Op == syntax.OpLiteral {
		return []string{string(re.Rune)}
	}
	for _, sub := range re.Sub {
		texts = append(texts, fixedTexts(sub)...)
	}
	return texts
}

func unquote(literal *ast.BasicLit) string {
	text, _ := strconv.Unquote(literal.Value) // a number has no text
	return text
}

type ownMatch struct {
	at     token.Position
	phrase string
}

// ownMatches returns the searches for prose that the program also writes. Other programs' text is
// only searched for, and so is not found.
func (x *textIndex) ownMatches() (matches []ownMatch) {
	// A constant counts as written, because a name for a pattern is usually shared with its writer.
	searched := map[*ast.BasicLit]bool{}
	for _, s := range x.searches {
		inline, _ := x.parts(s)
		for _, literal := range inline {
			searched[literal] = true
		}
	}
	var written strings.Builder
	for _, literal := range x.literals {
		if !searched[literal] {
			written.WriteString(unquote(literal) + "\x00")
		}
	}

	for _, s := range x.searches {
		for _, literal := range slices.Concat(x.parts(s)) {
			texts := []string{unquote(literal)}
			if re, err := syntax.Parse(texts[0], syntax.Perl); s.isRegexp && err == nil {
				texts = fixedTexts(re)
			}
			for _, phrase := range texts {
				if prose.MatchString(phrase) && !errorPrefix.MatchString(phrase) && strings.Contains(written.String(), phrase) {
					matches = append(matches, ownMatch{x.files.Position(s.pattern.Pos()), phrase})
				}
			}
		}
	}
	return matches
}

// The wording of a message may change, so a program must act on a code: an error's type, a reason or a field.
func TestOwnText_IsNotMatched(t *testing.T) {
	x := newTextIndex()
	tree := os.DirFS("../../..")
	require.NoError(t, fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && (slices.Contains(notProduct, path) || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return err
		}
		source, err := fs.ReadFile(tree, path)
		x.add(t, path, source)
		return err
	}))

	found := map[string][]string{}
	for _, m := range x.ownMatches() {
		found[m.at.Filename] = append(found[m.at.Filename], m.phrase)
		if !slices.Contains(toleratedMatches[m.at.Filename], m.phrase) {
			t.Errorf("%s: searches for %q, which Meros writes itself; send a code with the message", m.at, m.phrase)
		}
	}
	for file, tolerated := range toleratedMatches {
		assert.Subset(t, found[file], tolerated, "%s no longer needs its exception", file)
	}
}

func TestOwnText_FindsEachKindOfMatch(t *testing.T) {
	const writer = `package p; const full = "the disk is full"; var err = errors.New("task 1 may still run")`
	for code, want := range map[string]int{
		`strings.Contains(s, "may still run")`:           1,
		`strings.HasPrefix(s, id+" may still")`:          1,
		`bytes.Cut(b, []byte(p.full))`:                   1,
		`strings.NewReplacer("a", "b", "still run", "")`: 1,
		"regexp.MustCompile(`\\d+ may still`)":           1,
		`func() { x := p.full; strings.Cut(s, x) }`:      1,
		`err.Error() == full`:                            1,
		`strings.Contains(s, "address already in use")`:  0,
		`strings.Replace(s, "x", "may still run", 1)`:    0,
	} {
		x := newTextIndex()
		x.add(t, "writer.go", []byte(writer))
		x.add(t, "reader.go", []byte("package p; var _ = "+code))
		assert.Len(t, x.ownMatches(), want, code)
	}
}
