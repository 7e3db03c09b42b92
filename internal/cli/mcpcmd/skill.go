package mcpcmd

import (
	"context"
	_ "embed"
	"io"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/cli/command"
)

//go:embed SKILL.md
var skill string

// NewSkillCmd returns ace skill.
func NewSkillCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "skill",
		Short: "Print a SKILL.md that teaches an agent the MCP tools",
		Long: `Print instructions for an AI agent that uses the tools of ace mcp. Save them as
SKILL.md in a folder named ace, inside the agent's folder of skills.`,
		Example: "  mkdir -p .claude/skills/ace && ace skill > .claude/skills/ace/SKILL.md",
	}
	return a.Leaf(c, 0, 0, nil, func(context.Context, []string) error {
		_, err := io.WriteString(a.IO.Out, skill)
		return err
	})
}
