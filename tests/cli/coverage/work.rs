fn main() {
    let count = std::thread::spawn(|| {
        std::env::args().count() // runs
    });
    if count.join().unwrap() > 5 {
        println!("<script>"); // never
    }
}
