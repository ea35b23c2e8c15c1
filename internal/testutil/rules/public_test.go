package rules

import (
	"go/importer"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Programs may import only the public packages. So these must have a name for each type of this
// module that a program can reach through their functions, methods and fields. client/otel
// is another module, and uses only package client.
func TestPublicTypesCanBeNamed(t *testing.T) {
	public := compiled(t, "client", "client/lock", "client/tuple", "client/anodetest")
	r := reach{from: map[*types.Named]string{}}
	named := map[types.Type]bool{}
	for _, p := range public {
		for _, name := range p.Scope().Names() {
			object := p.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			if _, ok := object.(*types.TypeName); ok {
				named[types.Unalias(object.Type())] = true
			}
			r.add(object.Type(), p.Name()+"."+name)
		}
	}
	if len(r.from) < 20 {
		t.Fatalf("found only %v", slices.Collect(maps.Keys(r.from)))
	}
	for typ, from := range r.from {
		if !named[typ] && typ.Obj().Exported() { // an option hides what it changes
			t.Errorf("%s has the type %v, which no public package names: add an alias", from, typ)
		}
	}
}

// compiled returns the types of some packages of this module.
func compiled(t *testing.T, dirs ...string) (all []*types.Package) {
	list := exec.Command("go", "list", "-export", "-f", "{{.ImportPath}} {{.Export}}")
	for _, dir := range dirs {
		list.Args = append(list.Args, module+"/"+dir)
	}
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	from := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
		p, err := from.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

// reach has the named types of this module that a program can get or must pass, and where.
type reach struct{ from map[*types.Named]string }

func (r reach) add(typ types.Type, from string) {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		r.addNamed(typ, from)
	case *types.Map:
		r.add(typ.Key(), from)
		r.add(typ.Elem(), from)
	case interface{ Elem() types.Type }:
		r.add(typ.Elem(), from)
	case *types.Signature:
		for _, v := range slices.Concat(slices.Collect(typ.Params().Variables()), slices.Collect(typ.Results().Variables())) {
			r.add(v.Type(), from)
		}
	case *types.Struct:
		for f := range typ.Fields() {
			if f.Exported() {
				r.add(f.Type(), from+"."+f.Name())
			} else if f.Embedded() { // its fields are promoted
				r.add(f.Type().Underlying(), from)
			}
		}
	}
}

func (r reach) addNamed(typ *types.Named, from string) {
	for argument := range typ.TypeArgs().Types() {
		r.add(argument, from)
	}
	typ = typ.Origin()
	p := typ.Obj().Pkg()
	if p == nil || !strings.HasPrefix(p.Path(), module+"/") || r.from[typ] != "" {
		return
	}
	r.from[typ] = from
	if p.Name() == "local" { // the fields of anodetest.Config are not promised
		return
	}
	r.add(typ.Underlying(), from)
	for _, receiver := range []types.Type{typ, types.NewPointer(typ)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				r.add(m.Type(), from+"."+m.Obj().Name())
			}
		}
	}
}
