package progress

import "golang.org/x/sys/unix"

// socketCounts takes the transmitted bytes for acknowledged ones. They are ahead by one
// congestion window at most.
func socketCounts(fd int) (sent, received int64, ok bool) {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return 0, 0, false
	}
	return int64(info.Txbytes) - int64(info.Txretransmitbytes), int64(info.Rxbytes), true
}
