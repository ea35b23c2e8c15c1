package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/magiconair/properties"

	"github.com/anodekv/anode/internal/parse"
)

// settings are the properties of a run. Reading one checks and removes it, so that those remain
// that the run would not honour.
type settings struct {
	values map[string]string
	err    error
}

// readSettings reads files in order. The single properties win over all of them, as in YCSB.
func readSettings(files []string, single map[string]string) (*settings, error) {
	values := map[string]string{}
	if len(files) == 0 { // workload A
		values = map[string]string{"recordcount": "10000", "operationcount": "200000", "threadcount": "64", "requestdistribution": "zipfian"}
		if !slices.ContainsFunc(kinds[:], func(kind string) bool { return single[kind+"proportion"] != "" }) {
			values["readproportion"], values["updateproportion"] = "0.5", "0.5"
		}
	}
	for _, name := range files {
		file, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		text, err := parse.Text(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		// The library continues a line only at a line feed.
		text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
		p, err := (&properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}).LoadBytes([]byte(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		maps.Copy(values, p.Map())
	}
	maps.Copy(values, single)
	return &settings{values: values}, nil
}

func (s *settings) refuse(format string, args ...any) {
	s.err = errors.Join(s.err, fmt.Errorf(format, args...))
}

func (s *settings) text(name, usual string) string {
	value, ok := s.values[name]
	if !ok {
		return usual
	}
	delete(s.values, name)
	return parse.Word(value)
}

// choice returns one of some words, by default the first.
func (s *settings) choice(name string, words ...string) string {
	value := s.text(name, words[0])
	i := slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, value) })
	if i < 0 {
		s.refuse("%s is %q: this program supports %s", name, value, strings.Join(words, ", "))
	}
	return words[max(i, 0)]
}

func (s *settings) truth(name string, usual bool) bool {
	return s.choice(name, strconv.FormatBool(usual), strconv.FormatBool(!usual)) == "true"
}

func (s *settings) count(name string, usual, least, most int64) int64 {
	value := s.text(name, strconv.FormatInt(usual, 10))
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < least || n > most {
		s.refuse("%s is %q: write a whole number from %d to %d, with digits only", name, value, least, most)
		return least
	}
	return n
}

func (s *settings) number(name string, usual, least, most float64) float64 {
	value := s.text(name, fmt.Sprint(usual))
	x, err := strconv.ParseFloat(value, 64)
	if err != nil || !(x >= least && x <= most) {
		s.refuse("%s is %q: write a number from %g to %g, such as 0.5", name, value, least, most)
		return usual
	}
	return x
}

// output returns the properties of go-ycsb's measurements.
func (s *settings) output() *properties.Properties {
	return properties.LoadMap(map[string]string{
		"measurementtype":                       strings.TrimPrefix(s.choice("measurementtype", "histogram", "hdrhistogram", "raw", "csv"), "hdr"),
		"outputstyle":                           s.choice("outputstyle", "plain", "table", "json"),
		"measurement.output_file":               s.text("measurement.output_file", s.text("exportfile", "")),
		"histogram.percentiles.export":          s.choice("histogram.percentiles.export", "false", "true"),
		"histogram.percentiles.export.filepath": s.text("histogram.percentiles.export.filepath", "./"),
	})
}

// cosmetic are properties that change only what other drivers print.
var cosmetic = []string{"histogram.buckets", "timeseries.granularity", "hdrhistogram.percentiles", "status", "label", "silence", "verbose",
	"measurement.histogram.verbose", "hdrhistogram.output.path"}

// onlyDefault has the properties of YCSB that this program honours only at their defaults.
var onlyDefault = map[string]string{
	"batch.size": "1", "maxscanrate": "0", "scanoptimelimit": "0", "discardscannedrecord": "false",
	"measurement.trackjvm": "false", "reportlatencyforeacherror": "false", "latencytrackederrors": "",
	"dotransactions": "true", "spin.sleep": "false", "core_workload_insertion_keep_going_on_error": "false",
	"hdrhistogram.fileoutput": "false", "measurement.raw.output_file": "", "measurement.raw.no_summary": "false",
	"db": "site.ycsb.BasicDB", "exporter": "site.ycsb.measurements.exporter.TextMeasurementsExporter",
}

// check returns all that is wrong, after the run has read its properties.
func (s *settings) check(warnings io.Writer) error {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if usual, ok := onlyDefault[name]; ok {
			if value := s.text(name, usual); !strings.EqualFold(value, usual) {
				s.refuse("%s is %q: this program supports only the default, %q", name, value, usual)
			}
		} else if slices.Contains(cosmetic, name) {
			fmt.Fprintf(warnings, "warning: %s has no effect on the output of this program\n", name)
		} else {
			s.refuse("the property %q is not supported: correct or remove it", name)
		}
	}
	return s.err
}
