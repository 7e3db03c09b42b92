package relaysvc

import (
	"net/http"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// refusalTime is how long a client may take to read that it has too many
// requests in progress.
const refusalTime = time.Second

// multiplexed serves an HTTP/2 request. One connection carries many requests,
// and each uses as much memory as an HTTP/1 connection until its response is
// read. Limits.Connections therefore also limits concurrent requests.
func (s *Server) multiplexed(w http.ResponseWriter, r *http.Request, answer func() error) {
	control := http.NewResponseController(w)
	defer s.requests.Add(-1)
	var err error
	if s.requests.Add(1) > int64(s.limits().Connections) {
		_ = control.SetWriteDeadline(time.Now().Add(refusalTime))
		err = fault.New(relayapi.RateLimited, "too many requests are in progress")
	} else {
		err = answer()
	}
	if err != nil {
		s.refuse(w, r, err)
	}
	// Flush while the request still counts against the limit.
	_ = control.Flush()
}
