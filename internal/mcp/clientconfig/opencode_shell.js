// Written by "ace mcp config opencode". It makes the ace commands in the agent's shell count
// as the agent's. Changes to this file are lost.

/** @type {Record<string, string>} */
const variables = null /* settings */;

export const AceShell = async () => ({
  "shell.env": async (_input, output) => {
    Object.assign(output.env, variables);
  },
});
