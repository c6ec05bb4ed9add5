package portforward

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"sync"
)

// The framing of RFC 6455, section 5.2.
const (
	binaryFrame, closeFrame, pingFrame, pongFrame = 0x2, 0x8, 0x9, 0xA
	opcodeBits, finalBit, maskBit                 = 0x0F, 0x80, 0x80
	length16, length64                            = 126, 127
)

// maxMessage bounds the memory of a connection. A container runtime sends 32 KiB at a time.
const maxMessage = 4 << 20

var errFrame = errors.New("invalid or oversized WebSocket frame")

// socket is the client's side of an established WebSocket. One goroutine may receive while others send.
type socket struct {
	stream  io.ReadWriteCloser
	in      *bufio.Reader
	sending sync.Mutex
}

func (s *socket) send(opcode byte, payload []byte) error {
	frame := []byte{finalBit | opcode}
	switch n := len(payload); {
	case n < length16:
		frame = append(frame, maskBit|byte(n))
	case n <= math.MaxUint16:
		frame = binary.BigEndian.AppendUint16(append(frame, maskBit|length16), uint16(n))
	default:
		frame = binary.BigEndian.AppendUint64(append(frame, maskBit|length64), uint64(n))
	}
	var mask [4]byte
	_, _ = rand.Read(mask[:]) // it never fails
	frame = append(frame, mask[:]...)
	for i, b := range payload {
		frame = append(frame, b^mask[i%len(mask)])
	}
	s.sending.Lock()
	defer s.sending.Unlock()
	_, err := s.stream.Write(frame)
	return err
}

// receive returns the next message, and io.EOF after the last.
func (s *socket) receive() (message []byte, err error) {
	for {
		first, payload, err := s.readFrame(maxMessage - len(message))
		if err != nil {
			return nil, err
		}
		switch first & opcodeBits {
		case closeFrame:
			return nil, io.EOF
		case pingFrame:
			if err := s.send(pongFrame, payload); err != nil {
				return nil, err
			}
		case pongFrame:
		default:
			if message = append(message, payload...); first&finalBit != 0 {
				return message, nil
			}
		}
	}
}

func (s *socket) readFrame(most int) (first byte, payload []byte, err error) {
	var header [2]byte
	if _, err := io.ReadFull(s.in, header[:]); err != nil {
		return 0, nil, err
	}
	var length [8]byte
	switch header[1] {
	case length16:
		_, err = io.ReadFull(s.in, length[6:])
	case length64:
		_, err = io.ReadFull(s.in, length[:])
	default:
		length[7] = header[1]
	}
	if err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint64(length[:])
	if header[1]&maskBit != 0 || n > uint64(most) { // a server masks nothing
		return 0, nil, errFrame
	}
	payload = make([]byte, n)
	_, err = io.ReadFull(s.in, payload)
	return header[0], payload, err
}
