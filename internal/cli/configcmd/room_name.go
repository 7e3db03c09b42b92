package configcmd

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// refuseRoomName fails if key is that of a list with the name of one of the identity's rooms.
func refuseRoomName(a *command.Invocation, key []string) error {
	if len(key) != 2 || key[0] != "lists" {
		return nil
	}
	for _, room := range a.Known().Rooms {
		if strings.EqualFold(room[0], key[1]) {
			return apperr.SetHint(apperr.Usagef("%s is the name of a room", room[0]), "choose another name for the list, or first run ace room rename %s NAME", room[0])
		}
	}
	return nil
}
