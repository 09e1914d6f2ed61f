package root

import (
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

func newCompletionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "completion <bash|zsh|fish>",
		Short: "Print a script that completes ozone commands in your shell",
		Long: `Print a script that completes ozone commands, flags, volumes and buckets in your
shell. For the current shell:

  source <(ozone completion bash)

For every new shell:

  ozone completion bash > /etc/bash_completion.d/ozone
  ozone completion zsh  > "${fpath[1]}/_ozone"
  ozone completion fish > ~/.config/fish/completions/ozone.fish`,
		ValidArgs: []string{"bash", "zsh", "fish"},
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			out := cmd.OutOrStdout()
			const withDescriptions = true
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(out, withDescriptions)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, withDescriptions)
			}
			return cli.Usagef("no completion for %q; use bash, zsh or fish", args[0])
		},
	}
}
