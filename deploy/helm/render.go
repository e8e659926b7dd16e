// Prints what Helm would install: a chart's objects, by the same template language, which Debian has packages
// of. Stricter than Helm: a value or a file that does not exist is an error.
//
//	export GO111MODULE=off GOPATH=/usr/share/gocode
//	go run deploy/helm/render.go deploy/helm/mocra RELEASE [VALUES.yaml]
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig"
	"gopkg.in/yaml.v3"
)

type object = map[string]interface{}

// The chart's folder, as .Files has it.
type folder string

func (chart folder) Get(name string) (string, error) {
	text, err := os.ReadFile(filepath.Join(string(chart), name))
	return string(text), err
}

func read(path string, into interface{}) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return yaml.Unmarshal(text, into)
}

// Puts what over holds into values, table by table.
func merge(values, over object) {
	for key, value := range over {
		table, isTable := value.(object)
		if old, wasTable := values[key].(object); isTable && wasTable {
			merge(old, table)
		} else {
			values[key] = value
		}
	}
}

func toYaml(value interface{}) (string, error) {
	text, err := yaml.Marshal(value)
	return strings.TrimSuffix(string(text), "\n"), err
}

func required(message string, value interface{}) (interface{}, error) {
	if value == nil || value == "" {
		return nil, fmt.Errorf("%s", message)
	}
	return value, nil
}

// There is no cluster in which something could be found.
func lookup(version, kind, namespace, name string) object { return object{} }

// What Helm has beyond sprig, as far as charts of ours use it.
func functions(all *template.Template) template.FuncMap {
	run := func(t *template.Template, data interface{}) (string, error) {
		var text strings.Builder
		err := t.Execute(&text, data)
		return text.String(), err
	}
	known := sprig.TxtFuncMap()
	delete(known, "env")
	delete(known, "expandenv")
	known["toYaml"] = toYaml
	known["required"] = required
	known["lookup"] = lookup
	known["include"] = func(name string, data interface{}) (string, error) {
		if all.Lookup(name) == nil {
			return "", fmt.Errorf("no template is called %q", name)
		}
		return run(all.Lookup(name), data)
	}
	known["tpl"] = func(text string, data interface{}) (string, error) {
		t, err := template.Must(all.Clone()).New("tpl").Parse(text)
		if err != nil {
			return "", err
		}
		return run(t, data)
	}
	return known
}

func render(chart, release string, over object) error {
	var about struct {
		Name, Version string
		AppVersion    string `yaml:"appVersion"`
	}
	values := object{}
	if err := read(filepath.Join(chart, "Chart.yaml"), &about); err != nil {
		return err
	}
	if err := read(filepath.Join(chart, "values.yaml"), &values); err != nil {
		return err
	}
	merge(values, over)

	files, err := filepath.Glob(filepath.Join(chart, "templates", "*"))
	if err != nil {
		return err
	}
	all := template.New("").Option("missingkey=error")
	if _, err := all.Funcs(functions(all)).ParseFiles(files...); err != nil {
		return err
	}
	for _, path := range files {
		name := filepath.Base(path)
		if strings.HasPrefix(name, "_") {
			continue
		}
		var text strings.Builder
		err := all.ExecuteTemplate(&text, name, object{
			"Values":       values,
			"Chart":        about,
			"Files":        folder(chart),
			"Release":      object{"Name": release, "Namespace": "default", "Service": "Helm", "IsInstall": true},
			"Capabilities": object{"KubeVersion": object{"Version": "v1.30.0"}},
			"Template":     object{"Name": about.Name + "/templates/" + name},
		})
		if err != nil {
			return err
		}
		// The notes are for who installs, and no object.
		if name != "NOTES.txt" {
			fmt.Printf("---\n# %s\n%s\n", name, text.String())
		}
	}
	return nil
}

func main() {
	if len(os.Args) < 3 || len(os.Args) > 4 {
		fmt.Fprintln(os.Stderr, "usage: render CHART RELEASE [VALUES.yaml]")
		os.Exit(2)
	}
	over := object{}
	var err error
	if len(os.Args) == 4 {
		err = read(os.Args[3], &over)
	}
	if err == nil {
		err = render(os.Args[1], os.Args[2], over)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}
