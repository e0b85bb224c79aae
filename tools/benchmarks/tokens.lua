-- Script of wrk for tokens.py: sends prepared requests, and checks every answer.
--
-- Arguments: a file with the requests, separated by zero bytes; a text that each answer must have in its body or in the
-- name of a header; optionally a file for the access tokens of the answers. One request is repeated. Of several, each
-- is sent at most once.

local ffi = require("ffi")
ffi.cdef("int clock_gettime(int clock, long time[2]);")
local CLOCK_MONOTONIC = 1
-- Requests that may still be sent after the run is told to stop: two for each connection, and some more.
local RESERVE = 100

local requests, sent, expected, tokens, began = {}, 0, nil, nil, nil
local thread

local function now()
    local time = ffi.new("long[2]")
    ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
    return tonumber(time[0]) + tonumber(time[1]) / 1e9
end

function setup(only)
    thread = only
end

function init(args)
    for text in assert(io.open(args[1])):read("*a"):gmatch("[^%z]+") do
        requests[#requests + 1] = text
    end
    expected = args[2]
    tokens = args[3] and assert(io.open(args[3], "a"))
    if tokens then
        tokens:setvbuf("line")
    end
    began = now()
end

function request()
    if #requests == 1 then
        return requests[1]
    end
    sent = sent + 1
    if sent == #requests - RESERVE then
        stopped_after_s = now() - began
        wrk.thread:stop()
    end
    return assert(requests[sent], "the requests are used up")
end

function response(status, headers, body)
    if status ~= 200 or not (headers[expected] or body:find(expected, 1, true)) then
        unexpected = unexpected or string.format("status %d: %s", status, body)
    elseif tokens then
        tokens:write(body:match('"access_token":"([^"]+)"'), "\n")
    end
end

-- Prints the number of answers, the seconds and the number of failed connections, and below them the first wrong answer.
function done(summary)
    local errors = summary.errors
    local seconds = thread:get("stopped_after_s") or summary.duration / 1e6
    local failed = errors.connect + errors.read + errors.write + errors.timeout
    print(string.format("result: %d %f %d\n%s", summary.requests, seconds, failed, thread:get("unexpected") or ""))
end
