package mcp

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// maxSpools limits the large requests that are arriving or waiting, and with that the
// disk space that they take.
const maxSpools = 256

// withBody calls serve with the body of a request once the cost of its text is reserved,
// or writes an error. A caller that stalls while it sends holds no reservation.
func (s *Server) withBody(w http.ResponseWriter, r *http.Request, cost func(estimate) int, serve func(body []byte)) {
	body := s.newSpool()
	defer body.close()
	_, err := io.Copy(body, http.MaxBytesReader(w, r.Body, MaxRequestBytes))
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		writeError(w, http.StatusRequestEntityTooLarge, badArgument("send large content as a file", "the request has more than %d bytes", MaxRequestBytes))
		return
	case err != nil && fault.CodeOf(err) == "":
		err = badArgument("send the request again", "the request is incomplete: %v", err)
	case err == nil:
		err = body.use(r.Context(), &s.text, cost(body.estimate), serve)
	}
	if err != nil {
		writeError(w, errorStatus(w.Header(), err), err)
	}
}

// spool collects a request: in memory while it is small, and then in a file. The file
// has no name, and its key exists only in memory, because a request holds plaintext.
type spool struct {
	dir   string
	slots chan struct{} // one value for each spool with a file

	estimate
	small     []byte
	file      *os.File
	key       cipher.Block
	encrypted io.Writer
}

func (s *Server) newSpool() *spool {
	return &spool{dir: s.app.IdentityDir(s.session.Identity().Name), slots: s.spools}
}

func (s *spool) Write(p []byte) (int, error) {
	s.add(p)
	if s.size*byteCost <= smallCost {
		s.small = append(s.small, p...)
		return len(p), nil
	}
	if s.file == nil {
		if err := s.create(); err != nil {
			return 0, err
		}
	}
	n, err := s.encrypted.Write(p)
	return n, spoolError(err)
}

// create moves the request to a file.
func (s *spool) create() (err error) {
	key := make([]byte, 32)
	defer clear(key)
	rand.Read(key)
	if s.key, err = aes.NewCipher(key); err != nil {
		return spoolError(err)
	}
	select {
	case s.slots <- struct{}{}:
	default:
		return apperr.SetHint(fault.New(fault.ReceiverCapacity, "%d large requests are already open", maxSpools), "try again when one has finished")
	}
	if s.file, err = os.CreateTemp(s.dir, ".request-"); err != nil {
		<-s.slots
		return spoolError(err)
	}
	if err := os.Remove(s.file.Name()); err != nil {
		return spoolError(err)
	}
	s.encrypted = cipher.StreamWriter{S: s.keyStream(), W: s.file}
	_, err = s.encrypted.Write(s.small)
	s.small = nil
	return spoolError(err)
}

// keyStream needs no random IV, because the key encrypts only one text.
func (s *spool) keyStream() cipher.Stream { return cipher.NewCTR(s.key, make([]byte, aes.BlockSize)) }

// reader returns what has been written.
func (s *spool) reader() io.Reader {
	if s.file == nil {
		return bytes.NewReader(s.small)
	}
	return cipher.StreamReader{S: s.keyStream(), R: io.NewSectionReader(s.file, 0, int64(s.size))}
}

// use reserves cost for as long as serve runs.
func (s *spool) use(ctx context.Context, memory *memoryPool, cost int, serve func([]byte)) error {
	release, err := memory.reserve(ctx, cost)
	if err != nil {
		return err
	}
	defer release()
	text := s.small
	if s.file != nil {
		text = make([]byte, s.size)
		if _, err := io.ReadFull(s.reader(), text); err != nil {
			return spoolError(err)
		}
	}
	serve(text)
	return nil
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
		<-s.slots
	}
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return apperr.SetHint(fault.Wrapf(fault.StorageFailed, err, "cannot buffer the request"), "ask the owner to check that the identity's folder is writable and its disk has room")
}

// timelyWriter fails a response that the client stops reading, which would otherwise
// keep its reservation.
type timelyWriter struct{ http.ResponseWriter }

func (w timelyWriter) Write(p []byte) (int, error) {
	if err := writeInTime(w.ResponseWriter, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unwrap lets the SDK flush the response.
func (w timelyWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
