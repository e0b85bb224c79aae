//! A bare replicated log, as the upper limit for creates in tools/benchmarks/compare.sh.
//!
//! A leader and two followers append records to files and sync them. A record is acknowledged when
//! two of the three have it on disk. They are threads of this process, and talk over TCP on
//! loopback. There is no TLS, no election, no encoding and no state.
//!
//! Usage: `bare_log FOLDER CLIENTS SECONDS`. Prints the records per second, the number of failed
//! ones, and the 99th percentile of their latency in microseconds.

use std::{
    collections::VecDeque,
    env,
    fs::File,
    io::{self, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver, Sender},
    thread,
    time::{Duration, Instant},
};

/// Size of a record: an account of `quorid bench`, with its id, its time and the id of its request.
const RECORD_BYTES: usize = 300;
/// Number of clients that share a connection, as in the load for Quorid.
const CLIENTS_PER_CONNECTION: usize = 16;

/// An event for the leader.
enum LeaderEvent {
    /// Records have arrived on the client connection with this number.
    Received { connection: usize, records: usize },
    /// The server with this number has synced further records.
    Synced { server: usize, records: usize },
}

fn main() -> io::Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let usage = || io::Error::other("usage: bare_log FOLDER CLIENTS SECONDS");
    let [folder, clients, seconds] = &arguments[..] else {
        return Err(usage());
    };
    let clients: usize = clients.parse().map_err(|_| usage())?;
    let duration = Duration::from_secs(seconds.parse().map_err(|_| usage())?);

    let (events, received) = mpsc::channel();
    let (own_log, followers) = start_logs(Path::new(folder), &events)?;
    let (mut answers, mut loads) = (Vec::new(), Vec::new());
    for (connection, first) in (0..clients).step_by(CLIENTS_PER_CONNECTION).enumerate() {
        let (client, served) = socket_pair()?;
        answers.push(served.try_clone()?);
        let events = events.clone();
        spawn(move || {
            read_units(served, RECORD_BYTES, |records| {
                let event = LeaderEvent::Received {
                    connection,
                    records,
                };
                events.send(event).map_err(io::Error::other)
            })
        });
        let clients = CLIENTS_PER_CONNECTION.min(clients - first);
        loads.push(thread::spawn(move || load(client, clients, duration)));
    }
    spawn(move || lead(&received, &own_log, followers, answers));

    let mut latencies = Vec::new();
    for load in loads {
        latencies.extend(
            load.join()
                .map_err(|_| io::Error::other("a client panicked"))??,
        );
    }
    latencies.sort_unstable();
    let p99 = latencies
        .get(latencies.len() * 99 / 100)
        .ok_or_else(usage)?;
    let per_second = latencies.len() as f64 / duration.as_secs_f64();
    writeln!(io::stdout(), "{per_second:.0} 0 {}", p99.as_micros())
}

/// Starts the logs of the three servers. Returns the queue of the leader's log, and the connections
/// to the followers.
fn start_logs(
    folder: &Path,
    events: &Sender<LeaderEvent>,
) -> io::Result<(Sender<usize>, Vec<TcpStream>)> {
    let synced = |server: usize| {
        let events = events.clone();
        move |records| {
            let event = LeaderEvent::Synced { server, records };
            events.send(event).map_err(io::Error::other)
        }
    };
    let (own_log, queued) = mpsc::channel();
    let (mut append, report) = (appender(folder.join("log-0"))?, synced(0));
    spawn(move || {
        while let Ok(first) = queued.recv() {
            let records = first + queued.try_iter().sum::<usize>();
            append(records).and_then(|()| report(records))?;
        }
        Ok(())
    });
    let mut followers = Vec::new();
    for server in 1..3 {
        let (to_follower, to_leader) = socket_pair()?;
        let mut append = appender(folder.join(format!("log-{server}")))?;
        let mut acknowledgements = to_leader.try_clone()?;
        spawn(move || {
            read_units(to_leader, RECORD_BYTES, |records| {
                append(records)?;
                acknowledgements.write_all(&vec![0; records])
            })
        });
        let (from_follower, report) = (to_follower.try_clone()?, synced(server));
        spawn(move || read_units(from_follower, 1, report));
        followers.push(to_follower);
    }
    Ok((own_log, followers))
}

/// Returns a function that appends a number of records to a new file, and syncs it.
fn appender(path: PathBuf) -> io::Result<impl FnMut(usize) -> io::Result<()>> {
    let mut file = File::create(path)?;
    Ok(move |records: usize| {
        file.write_all(&vec![1; records * RECORD_BYTES])?;
        file.sync_data()
    })
}

/// Replicates received records, and answers each with one byte when a majority has synced it.
fn lead(
    events: &Receiver<LeaderEvent>,
    own_log: &Sender<usize>,
    mut followers: Vec<TcpStream>,
    mut clients: Vec<TcpStream>,
) -> io::Result<()> {
    let (mut appended, mut synced, mut waiting) = (0, [0; 3], VecDeque::new());
    while let Ok(first) = events.recv() {
        let before = appended;
        for event in [first].into_iter().chain(events.try_iter()) {
            match event {
                LeaderEvent::Received {
                    connection,
                    records,
                } => {
                    appended += records;
                    waiting.push_back((appended, connection, records));
                }
                LeaderEvent::Synced { server, records } => synced[server] += records,
            }
        }
        if appended > before {
            own_log.send(appended - before).map_err(io::Error::other)?;
            for follower in &mut followers {
                follower.write_all(&vec![1; (appended - before) * RECORD_BYTES])?;
            }
        }
        let mut sorted = synced;
        sorted.sort_unstable();
        while let Some((_, connection, records)) =
            waiting.pop_front_if(|waiter| waiter.0 <= sorted[1])
        {
            // A client closes its connection when its time is over.
            let _ = clients[connection].write_all(&vec![0; records]);
        }
    }
    Ok(())
}

/// Keeps one record of each client under way, and returns the latencies.
fn load(
    mut connection: TcpStream,
    clients: usize,
    duration: Duration,
) -> io::Result<Vec<Duration>> {
    let (began, mut sent, mut latencies) = (Instant::now(), VecDeque::new(), Vec::new());
    while began.elapsed() < duration {
        let idle = clients - sent.len();
        sent.resize(clients, Instant::now());
        connection.write_all(&vec![1; idle * RECORD_BYTES])?;
        let answered = connection.read(&mut [0; CLIENTS_PER_CONNECTION])?;
        latencies.extend(sent.drain(..answered).map(|at| at.elapsed()));
    }
    Ok(latencies)
}

/// Calls `arrived` with the number of complete units of `unit_bytes` after each read, until the
/// connection ends.
fn read_units(
    mut from: TcpStream,
    unit_bytes: usize,
    mut arrived: impl FnMut(usize) -> io::Result<()>,
) -> io::Result<()> {
    let (mut buffer, mut bytes) = (vec![0; 1 << 20], 0);
    while let Ok(read @ 1..) = from.read(&mut buffer) {
        bytes += read;
        arrived(bytes / unit_bytes)?;
        bytes %= unit_bytes;
    }
    Ok(())
}

fn socket_pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let one = TcpStream::connect(listener.local_addr()?)?;
    let (other, _) = listener.accept()?;
    one.set_nodelay(true)?;
    other.set_nodelay(true)?;
    Ok((one, other))
}

/// Runs a part of the servers in a thread. Its error ends the process.
fn spawn(work: impl FnOnce() -> io::Result<()> + Send + 'static) {
    thread::spawn(|| {
        if let Err(error) = work() {
            let _ = writeln!(io::stderr(), "error: {error}");
            std::process::exit(1);
        }
    });
}
