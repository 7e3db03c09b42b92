package service

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// renewedPath returns the PATH by which the programs of a service find current as ace. It keeps
// the installed PATH, which may name a handler's interpreter, and adds the folder of current as
// late as possible. It returns "" if there is nothing to change.
func (d Definition) renewedPath(current string) string {
	folders := filepath.SplitList(d.Env["PATH"])
	currentFolder := filepath.Dir(current)
	canBeFound := filepath.Base(current) == "ace" && !strings.Contains(currentFolder, ":")
	if len(folders) == 0 || !canBeFound {
		return ""
	}

	position := slices.IndexFunc(folders, hasAce)
	if position < 0 {
		position = len(folders)
	} else if !isOtherBinary(filepath.Join(folders[position], "ace"), current) {
		return ""
	}
	folders = slices.Insert(folders, position, currentFolder)

	previousFolder := filepath.Dir(d.Program())
	if _, err := os.Stat(previousFolder); os.IsNotExist(err) {
		folders = slices.DeleteFunc(folders, func(folder string) bool { return folder == previousFolder })
	}
	return strings.Join(folders, ":")
}

func hasAce(folder string) bool {
	_, err := exec.LookPath(filepath.Join(folder, "ace"))
	return err == nil && filepath.IsAbs(folder)
}
