package main

import (
	"os"
	"slices"
	"strings"

	"millrace/loadgen/result"
	"millrace/loadgen/view"

	"github.com/spf13/cobra"
)

// loadAll reads results and interval logs.
func loadAll(paths []string) ([]*result.Run, error) {
	var runs []*result.Run
	for _, path := range paths {
		r, err := result.Load(path)
		if err != nil {
			return nil, err
		}
		runs = append(runs, r)
	}
	return runs, nil
}

func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

func mergeCommand() *cobra.Command {
	var out, html string
	cmd := &cobra.Command{
		Use:   "merge FILE…",
		Short: "Make one result of those of several machines",
		Long: "Merge adds up what several machines measured at the same time against the same\n" +
			"target: results (.json) or interval logs (.hlog). Counts are added, histograms are\n" +
			"merged exactly, intervals are laid on one clock; so the machines' clocks must agree.\n" +
			"The output is a result, or an interval log where its name ends in .hlog.",
		Example: "  loadgen merge east.json west.json -o both.json --html both.html\n" +
			"  loadgen merge *.hlog -o all.hlog",
		Args: someFiles,
		RunE: func(_ *cobra.Command, args []string) error {
			if out == "" {
				return misused("loadgen merge: --output says where to write to")
			}
			if err := writable(target{"output", out}, target{"html", html}); err != nil {
				return err
			}
			if i := slices.IndexFunc(args, func(name string) bool { return sameFile(name, out) }); i >= 0 {
				return misused("loadgen merge: %s is the output, too: it would count twice, or be lost", args[i])
			}
			runs, err := loadAll(args)
			if err != nil {
				return wrongFile(err)
			}
			merged, err := result.Merge(runs)
			if err != nil {
				return wrongFile(err)
			}
			write := merged.WriteFile
			if strings.HasSuffix(out, ".hlog") {
				write = merged.WriteLogFile
			}
			if err := write(out); err != nil {
				return err
			}
			if html != "" {
				if err := view.HTMLFile(html, []*result.Run{merged}, ""); err != nil {
					return err
				}
			}
			return view.Text(os.Stdout, merged)
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", "", "file to write (.json or .hlog)")
	cmd.Flags().StringVar(&html, "html", "", "write a report of it, too")
	return cmd
}
