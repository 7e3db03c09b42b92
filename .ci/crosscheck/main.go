// Crosscheck type-checks a module and its tests for another platform. Unlike a build, it
// compiles none of the dependencies, and so takes seconds with an empty build cache.
//
//	go run -C .ci/crosscheck . DIR OS/ARCH
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// listed is a package in the output of go list.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Module          struct{ Main bool }
}

// checker imports the packages that it has checked, as current names them.
type checker struct {
	files   *token.FileSet
	sizes   types.Sizes
	checked map[string]*types.Package
	current listed
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: crosscheck DIR OS/ARCH")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(dir, target string) error {
	system, arch, _ := strings.Cut(target, "/")
	list := exec.Command("go", "list", "-C", dir, "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,Module", "./...")
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	c := checker{files: token.NewFileSet(), sizes: types.SizesFor("gc", arch), checked: map[string]*types.Package{"unsafe": types.Unsafe}}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // dependencies come first
		var p listed
		if err := packages.Decode(&p); err != nil {
			return err
		}
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // the latter is generated
			continue
		}
		if err := c.check(p); err != nil {
			return err
		}
	}
	return nil
}

// check reads function bodies only in the main module.
func (c *checker) check(p listed) error {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(c.files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	var problems []error
	config := types.Config{Importer: c, Sizes: c.sizes, IgnoreFuncBodies: !p.Module.Main, Error: func(err error) { problems = append(problems, err) }}
	path, _, _ := strings.Cut(p.ImportPath, " ") // a variant for tests has a suffix
	c.current = p
	c.checked[p.ImportPath], _ = config.Check(path, c.files, files, nil)
	return errors.Join(problems...)
}

func (c *checker) Import(path string) (*types.Package, error) {
	if actual, ok := c.current.ImportMap[path]; ok {
		path = actual
	}
	if p := c.checked[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("go list did not name %s", path)
}
