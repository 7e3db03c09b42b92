package relaysvc

import "sync"

// workerPool runs work that needs a large stack, such as store reads and
// signature checks, on a few goroutines. The thousands of mostly idle connection
// and stream goroutines then keep small stacks.
type workerPool struct {
	work  chan *task
	tasks sync.WaitGroup
	spare sync.Pool // of *task
}

type task struct {
	do    func()
	panic any           // what do panicked with
	done  chan struct{} // holds one token when do is over
}

func (t *task) run() {
	defer func() {
		t.panic = recover()
		t.done <- struct{}{}
	}()
	t.do()
}

func newWorkerPool(size int) *workerPool {
	c := &workerPool{work: make(chan *task)}
	c.spare.New = func() any { return &task{done: make(chan struct{}, 1)} }
	for range size {
		c.tasks.Go(func() {
			for t := range c.work {
				t.run()
			}
		})
	}
	return c
}

// run calls fn on a worker and waits for it. A panic is raised again in the
// caller. fn must not call run or wait for a client. A nil pool calls fn directly.
func (c *workerPool) run(fn func()) {
	if c == nil {
		fn()
		return
	}
	t := c.spare.Get().(*task)
	t.do = fn
	c.work <- t
	<-t.done
	p := t.panic
	t.do, t.panic = nil, nil
	c.spare.Put(t)
	if p != nil {
		panic(p)
	}
}

// close stops the workers. run must not be called afterwards.
func (c *workerPool) close() {
	if c == nil {
		return
	}
	close(c.work)
	c.tasks.Wait()
}
